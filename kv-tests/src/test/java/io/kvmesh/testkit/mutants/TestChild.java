package io.kvmesh.testkit.mutants;

import org.junit.platform.engine.FilterResult;
import org.junit.platform.engine.TestDescriptor;
import org.junit.platform.engine.discovery.DiscoverySelectors;
import org.junit.platform.engine.support.descriptor.MethodSource;
import org.junit.platform.launcher.PostDiscoveryFilter;
import org.junit.platform.launcher.core.LauncherDiscoveryRequestBuilder;
import org.junit.platform.launcher.core.LauncherFactory;
import org.junit.platform.launcher.listeners.SummaryGeneratingListener;
import org.junit.platform.launcher.listeners.TestExecutionSummary;

/** The child process of {@link TestRun}. Its arguments are a test class, and a method or an empty text. */
final class TestChild {
    private static final int MESSAGE_CHARS_MAX = 300;

    private TestChild() {}

    public static void main(String[] arguments) {
        CampaignChild.watchParent();
        PostDiscoveryFilter byMethod = test -> FilterResult.includedIf(isChosen(test, arguments[1]));
        SummaryGeneratingListener listener = new SummaryGeneratingListener();
        LauncherFactory.create()
                .execute(
                        LauncherDiscoveryRequestBuilder.request()
                                .selectors(DiscoverySelectors.selectClass(arguments[0]))
                                .filters(byMethod)
                                .build(),
                        listener);
        TestExecutionSummary summary = listener.getSummary();
        System.out.println();
        summary.getFailures().forEach(failure -> System.out.println(TestRun.FAILED + describe(failure)));
        System.out.println(TestRun.RESULT + "passed=" + summary.getTestsSucceededCount() + " failed="
                + summary.getTotalFailureCount());
        // A test that failed may have left threads behind.
        Runtime.getRuntime().halt(0);
    }

    /** By name, since a selector of a method would need the types of its parameters. */
    private static boolean isChosen(TestDescriptor test, String method) {
        return method.isEmpty()
                || !(test.getSource().orElse(null) instanceof MethodSource source)
                || source.getMethodName().equals(method);
    }

    private static String describe(TestExecutionSummary.Failure failure) {
        String message = failure.getException().toString().replaceAll("\\s+", " ");
        return failure.getTestIdentifier().getLegacyReportingName() + ": "
                + message.substring(0, Math.min(message.length(), MESSAGE_CHARS_MAX));
    }
}

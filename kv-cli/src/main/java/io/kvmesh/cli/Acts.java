package io.kvmesh.cli;

import io.kvmesh.http.Json;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

/** The verbs of administrators. Each waits for its work, which goes on in the member if the command is ended. */
final class Acts {
    private Acts() {}

    @Command(
            name = "repair",
            description = "Compares what this member holds with the other replicas. Exits with 1 unless all took part.")
    static final class Repair extends Kv.Remote {
        @Parameters(arity = "0..1", paramLabel = "MAP", description = "Default: all maps.")
        @Nullable
        String map;

        @Option(names = "--partition", description = "Only this one, as explain names it.")
        @Nullable
        Integer partition;

        @Override
        public Integer call() {
            Tree result = member.run("repair", Json.object("map", map, "partition", partition), output);
            output.result(result.plain(), () -> {
                output.line(Output.count(result.number("complete")) + " of " + Output.count(result.number("partitions"))
                        + " partitions are repaired; " + Output.count(result.number("cells_fetched"))
                        + " entries were fetched, and " + Output.count(result.number("cells_pushed")) + " sent.");
                result.texts("problems").forEach(problem -> output.line("  ! " + problem));
            });
            return result.text("complete").equals(result.text("partitions")) ? 0 : Failure.NO;
        }
    }

    @Command(name = "compact", description = "Merges the tables of this member, and gives space back.")
    static final class Compact extends Kv.Remote {
        @Parameters(arity = "0..1", paramLabel = "MAP", description = "Default: all maps.")
        @Nullable
        String map;

        @Override
        public Integer call() {
            Tree result = member.run("compact", Json.object("map", map), output);
            output.result(
                    result.plain(),
                    () -> output.line("The tables took " + Output.bytes(result.number("table_bytes_before"))
                            + ", and take " + Output.bytes(result.number("table_bytes")) + "."));
            return 0;
        }
    }

    @Command(name = "decommission", description = "Lets this member hand over all that it holds, and leave the ring.")
    static final class Decommission extends Kv.Remote {
        @Override
        public Integer call() {
            Tree result = member.run("decommission", Json.object(), output);
            output.result(
                    result.plain(),
                    () -> output.line("Member " + result.text("member") + " has left the ring, and can be stopped."));
            return 0;
        }
    }

    @Command(
            name = "remove",
            aliases = "removenode",
            description = "Takes a dead member out of the ring; the others copy what it held.")
    static final class Remove extends Kv.Remote {
        @Parameters(paramLabel = "MEMBER", description = "Its identity, as status shows it.")
        String dead = "";

        @Override
        public Integer call() {
            Tree result = member.run("remove", Json.object("member", dead), output);
            output.result(result.plain(), () -> output.line("Member " + dead + " is out of the ring."));
            return 0;
        }
    }

    @Command(
            name = "replace",
            description = "Waits until a new member has joined, and then takes a dead one out of the ring.")
    static final class Replace extends Kv.Remote {
        @Parameters(index = "0", paramLabel = "DEAD", description = "Its identity, as status shows it.")
        String dead = "";

        @Parameters(
                index = "1",
                paramLabel = "SUCCESSOR",
                description = "A member that was started in the same data centre.")
        String successor = "";

        @Override
        public Integer call() {
            Tree result = member.run("replace", Json.object("member", dead, "successor", successor), output);
            output.result(
                    result.plain(),
                    () -> output.line("Member " + successor + " is in the ring, and " + dead + " is out."));
            return 0;
        }
    }

    @Command(
            name = "snapshot",
            description = "Takes a snapshot of this member on its own disk. Without a name, lists the snapshots.")
    static final class Snapshot extends Kv.Remote {
        @Parameters(arity = "0..1", paramLabel = "NAME")
        @Nullable
        String name;

        @Option(names = "--delete", description = "Delete it instead.")
        boolean delete;

        @Override
        public Integer call() {
            if (name == null && delete) {
                throw new Failure(Failure.USAGE, "--delete needs the name of a snapshot");
            }
            if (name == null) {
                Tree all = member.get("admin/snapshots");
                output.result(all.plain(), () -> all.texts("snapshots").forEach(output::line));
            } else if (delete) {
                output.result(
                        member.send("DELETE", "admin/snapshots/" + Member.escaped(name), null)
                                .plain(),
                        () -> {});
            } else {
                Tree result = member.run("snapshots", Json.object("name", name), output);
                output.result(result.plain(), () -> output.line(result.text("directory")));
            }
            return 0;
        }
    }

    @Command(name = "backup", description = "Backs this member up, and prints the name of the backup.")
    static final class Backup extends Kv.Remote {
        @Parameters(paramLabel = "REPOSITORY", description = "An absolute path on the member's machine.")
        String repository = "";

        @Override
        public Integer call() {
            Tree result = member.run("backups", Json.object("repository", repository), output);
            output.result(result.plain(), () -> output.line(result.text("id")));
            return 0;
        }
    }
}

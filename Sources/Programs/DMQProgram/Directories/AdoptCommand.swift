internal import Base
import Broker
internal import ClusterTools
internal import CommandLineKit
internal import CommandSupport
import RecordFormat
import SystemIO

/// `dmq cluster adopt`: has a stopped node take log directories as they are, after changes on purpose.
enum AdoptCommand {
    static let description = CommandDescription(
        name: "adopt", summary: "Has a stopped node take its logs as they are, after you have changed files.",
        arguments: CommandArguments("DIRECTORY", count: 1...Int.max, "log directories of the node"),
        examples: [
            CommandExample("dmq cluster adopt /var/lib/dmq", "after old segments were deleted by hand")
        ],
        notes: [
            "Missing folders, and missing segments at the start or the end of a log, are then no damage.",
            "A replica without its first segments is incomplete for as long as the others keep them.",
        ])

    private static let consequences = [
        "these records will not be repaired, and cannot be read while this node leads",
        "other replicas keep theirs, unless the cluster has nodes of Kafka",
        "dmq topic trim deletes them on all replicas",
    ]

    static func run(_ command: ParsedCommand) async throws -> Int32 {
        let output = Output()
        for path in command.arguments {
            // Its lock would make the node count as an old one, which does not apply mounted settings.
            if DirectoryFormat.exists(path, PosixFileSystem()), !NodeHistory.wasOpened(path) {
                throw CommandFailure("dmq has not run on \(path), so its first start adopts the logs anyway")
            }
            var trimmed: [(key: TopicPartition, value: Range<Offset>)] = []
            try DirectoryFormat.adopt(path, PosixFileSystem()) { missing in
                trimmed = missing.sorted {
                    ($0.key.topic, $0.key.partition) < ($1.key.topic, $1.key.partition)
                }
                if trimmed.isEmpty || command.flag("json") { return }
                for (partition, offsets) in trimmed {
                    try output.line(
                        "\(partition) lacks offsets \(offsets.lowerBound) to \(offsets.upperBound - 1)")
                }
                for line in consequences { try output.line(line) }
                try output.flush()
            }
            if command.flag("json") {
                try output.json { json in
                    json.field("adopted", path)
                    json.array("trimmed") { json in for one in trimmed { json.value("\(one.key)") } }
                }
            } else {
                try output.line("the next start takes the logs of \(path) as they are")
            }
            try output.flush()
        }
        return 0
    }
}

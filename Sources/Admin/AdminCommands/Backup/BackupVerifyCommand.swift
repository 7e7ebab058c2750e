internal import AdminViews
internal import ClusterBackup
internal import ClusterTools
internal import CommandLineKit
internal import CommandSupport
import RecordFormat
internal import TextFormats

/// `dmq backup verify`: reads a backup as a restore would, without a cluster.
enum BackupVerifyCommand {
    /// - Returns: the exit status, 0 if a restore would write all of it.
    static func run(_ command: ParsedCommand) throws -> Int32 {
        let check = try read(command)
        // A timer with a mistyped pattern would check nothing, and succeed for ever.
        if check.topicCount == 0, command.has("topic") {
            let patterns = command.texts("topic").joined(separator: ", ")
            throw CommandFailure("the backup has no topic \(patterns)")
        }
        try report(check, asJSON: command.flag("json"))
        return check.isRestorable ? 0 : 1
    }

    static func read(_ command: ParsedCommand) throws -> BackupCheck {
        let line = ProgressLine()
        defer { line.erase() }
        return try BackupCheck(
            command.arguments[0], topics: command.texts("topic"), store: StoreArguments.settings(command),
            line.observer)
    }

    static func report(_ check: BackupCheck, asJSON: Bool = false) throws {
        let faultCount = check.damagedPartitionCount
        if faultCount > 0 {
            Terminal.complain("dmq backup --repair copies damaged partitions again, if the cluster has them")
        }
        let time = check.completed.flatMap { CalendarTime.text(ofMilliseconds: $0) }
        let output = Output()
        if asJSON {
            try output.json { write(check, time: time, to: &$0) }
        } else {
            try output.line(
                "\(counted(check.topicCount, "topic")), \(counted(check.recordCount, "record")), "
                    + "\(ByteCountText.format(check.byteCount)): "
                    + (faultCount == 0 ? "no damage" : "\(counted(faultCount, "partition")) damaged")
                    + (time.map { "; backup of \($0)" } ?? "; the last run of dmq backup did not end"))
        }
        try output.flush()
    }

    private static func write(_ check: BackupCheck, time: String?, to json: inout JSONText) {
        json.field("isRestorable", check.isRestorable)
        json.field("completed", time)
        json.field("topics", check.topicCount)
        json.field("records", check.recordCount)
        json.field("bytes", check.byteCount)
        json.objects("damage", check.damage) { damage, json in
            json.field("topic", damage.partition.topic)
            json.field("partition", damage.partition.partition)
            json.field("firstOffset", damage.offsets.lowerBound.rawValue)
            json.field("nextOffset", damage.offsets.upperBound.rawValue)
            json.field("reason", damage.reason)
        }
    }

    static let description = CommandDescription(
        name: "verify", summary: "Reads a backup as a restore would, without a cluster.",
        options: [ClientOptions.json],
        arguments: CommandArguments(
            "FOLDER", count: 1...1, "a backup, also a bucket's URL, or one of its earlier-*.json"),
        examples: [
            CommandExample(
                "dmq backup verify /backup/dmq", "names the offsets of damaged and missing records")
        ],
        notes: [
            "The exit status is 0 if all of it can be restored. It is 1 if something is damaged, if the last "
                + "run did not end, or if the backup cannot be read."
        ])
}

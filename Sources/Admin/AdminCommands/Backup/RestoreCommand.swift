internal import ClusterBackup
internal import ClusterRules
internal import ClusterTools
internal import CommandLineKit
internal import CommandSupport
import DMQClient
internal import RecordCommands
import SystemIO
internal import TextFormats

/// `dmq restore`: writes a backup, or the topics in the bucket of tiered storage, to a running cluster.
enum RestoreCommand {
    static let command = Subcommand(description: description) { command in
        guard let bucket = try TieredBucket(command.arguments[0], StoreArguments.settings(command)) else {
            if let given = modes.first(where: { command.flag($0.flag) }) {
                throw CommandFailure("--\(given.flag) needs the URL of tiered storage")
            }
            return command.flag("check") ? try check(command) : try await restore(command)
        }
        return command.flag("check")
            ? try BucketCommand.verify(bucket, command) : try await restore(bucket, command)
    }

    private static let modes: [(flag: String, mode: BucketRestore.Mode)] = [
        ("read-only", .readOnly), ("take-over", .takeOver), ("reclaim", .reclaim),
    ]

    private static func restore(_ bucket: TieredBucket, _ command: ParsedCommand) async throws -> Int32 {
        let given = modes.filter { command.flag($0.flag) }
        if given.count > 1 { throw CommandFailure("give only one of --read-only, --take-over and --reclaim") }
        return try await ClientOptions.withOutput(command) { client, output in
            let restore = BucketRestore(bucket, client, ProgressLine().observer)
            restore.mode = given.first?.mode ?? .replaceLost
            restore.allowsIncomplete = command.flag("incomplete")
            restore.includesSchemas = !command.flag("skip-schemas")
            restore.discardsLocalRecords = command.flag("discard-local")
            Terminal.complain(CarriedState.leftBehind(by: .bucket))
            try await restore.run(archive: command.textIfGiven("archive"), topics: command.texts("topic"))
            try BucketCommand.list(restore.partitions, asJSON: false, output)
            try output.line(
                "\(counted(restore.topicCount, "topic")) and \(counted(restore.groupCount, "group")) "
                    + "restored; each partition ends with its last upload")
            return restore.isClean
        }
    }

    private static func restore(_ command: ParsedCommand) async throws -> Int32 {
        var options = RestoreRun.Options()
        options.topics = command.texts("topic")
        options.store = try StoreArguments.settings(command)
        options.allowsIncomplete = command.flag("incomplete")
        options.includesSchemas = !command.flag("skip-schemas")
        options.includesDeletedRecords = command.flag("all-records")
        return try await ClientOptions.withOutput(command) { client, output in
            let line = ProgressLine()
            defer { line.erase() }
            let restore = try RestoreRun(from: command.arguments[0], options, client, line.observer)
            Terminal.complain(CarriedState.leftBehind(by: .backup))
            if !options.topics.isEmpty {
                Terminal.complain("note: --topic also leaves behind ACLs, quotas and broker settings")
                Terminal.complain(CarriedState.choiceNote)
            }
            let summary = try await restore.run()
            line.erase()
            for warning in await LetterTopic.warnings(Admin(client, command)) { Terminal.complain(warning) }
            try output.line(
                "\(ByteCountText.format(summary.byteCount)) written; "
                    + "\(counted(summary.topicCount, "topic")) restored with "
                    + counted(summary.recordCount, "record"))
            return summary.isClean
        }
    }

    /// - Returns: the exit status, 1 if something is damaged.
    private static func check(_ command: ParsedCommand) throws -> Int32 {
        let line = ProgressLine()
        let check = try BackupCheck(
            command.arguments[0], topics: command.texts("topic"), store: StoreArguments.settings(command),
            line.observer)
        line.erase()
        let faultCount = check.damagedPartitionCount
        let time = check.completed.flatMap { CalendarTime.text(ofMilliseconds: $0) }
        let output = Output()
        try output.line(
            "\(counted(check.topicCount, "topic")), \(counted(check.recordCount, "record")), "
                + "\(ByteCountText.format(check.byteCount)): "
                + (faultCount == 0 ? "no damage" : "\(counted(faultCount, "partition")) damaged")
                + (time.map { "; backup of \($0)" } ?? "; the last run of dmq backup did not end"))
        try output.flush()
        return faultCount == 0 ? 0 : 1
    }

    private static let description = CommandDescription(
        name: "restore", summary: "Writes topics, settings and group offsets of a backup to a cluster.",
        options: ClientOptions.all + StoreArguments.all + [
            BackupCommand.topicOption, BackupCommand.schemasOption, BucketCommand.archiveOption,
            CommandOption("check", .flag, summary: "only read the backup and verify its checksums"),
            CommandOption(
                "incomplete", .flag, summary: "also an unfinished backup, or a bucket without its end"),
            CommandOption("read-only", .flag, summary: "rehearse: the bucket stays with its cluster"),
            CommandOption("take-over", .flag, summary: "take tiered topics from a cluster that still runs"),
            CommandOption("reclaim", .flag, summary: "continue this cluster's own topics from the bucket"),
            CommandOption("discard-local", .flag, summary: "with --reclaim: drop conflicting local records"),
            CommandOption(
                "all-records", .flag, summary: "also records that retention or trimming had deleted"),
        ],
        arguments: CommandArguments(
            "FOLDER", count: 1...1, "a backup, one of its earlier-*.json, or the URL of tiered storage"),
        examples: [
            CommandExample("dmq restore /backup/dmq -b new1:9092", "to the cluster of broker new1"),
            CommandExample("dmq restore /backup/dmq -t events", "one topic, with the offsets of its groups"),
            CommandExample("dmq restore /backup/dmq --check", "finds damaged files, without a cluster"),
            CommandExample("dmq restore s3://logs/main", "takes over the tiered topics of a lost cluster"),
        ],
        notes: [
            "It creates missing topics and changes nothing that exists: topics with other records, "
                + "committed offsets, quotas and settings of brokers stay as they are. Do not write to a "
                + "topic while it is restored. An interrupted command continues when it is run again.",
            "Records of a backup get new offsets. Groups continue with the same record as before.",
            "Records in tiered storage keep their offsets. The cluster takes their objects over, unless "
                + "their cluster still runs. Rehearse with --read-only.",
        ])
}

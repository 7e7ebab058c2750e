import Base
internal import ClusterRules
internal import ClusterTools
internal import CommandLineKit
internal import CommandSupport
import DMQClient
internal import KafkaProtocol
import RecordFormat
internal import TextFormats

/// `dmq set-aside`: lists the records that brokers have taken out of their logs, restores or discards them.
struct SetAsideCommand {
    private enum Action: String, CommandAction { case list, restore, discard }

    private static let description = CommandDescription(
        name: "set-aside", summary: "Lists, restores or discards records that were taken out of logs.",
        options: ClientOptions.all + [
            ClientOptions.json,
            CommandOption(
                "id", .text, placeholder: "ID", repeats: true, summary: "only this folder of the list"),
        ],
        subcommands: [
            CommandDescription(
                name: "list", summary: "Shows what the brokers have set aside, and why.",
                arguments: CommandArguments("TOPIC[:PARTITION]", count: 0...Int.max, "the topics [all]"),
                examples: [CommandExample("dmq set-aside list", "asks all brokers")]),
            CommandDescription(
                name: "restore", summary: "Writes lost records to a topic, where they get new offsets.",
                options: [
                    CommandOption(
                        "to", .text, placeholder: "TOPIC",
                        summary: "the topic to write to; a missing one is created"),
                    CommandOption("all", .flag, summary: "also folders that are not known to be a loss"),
                    CommandOption("undecided", .flag, summary: "also transactions whose outcome is unknown"),
                    DryRun.option,
                ],
                arguments: CommandArguments(
                    "TOPIC[:PARTITION]", count: 1...1, "the topic that had the records"),
                examples: [
                    CommandExample("dmq set-aside restore events --to events-restored", "keeps the folders")
                ],
                notes: ["A second run writes the records again."]),
            CommandDescription(
                name: "discard",
                summary: "Removes set-aside records for good, which ends their report in health.",
                options: [
                    CommandOption("execute", .flag, summary: "remove the folders, instead of naming them"),
                    CommandOption("all", .flag, summary: "also folders whose records restore leaves out"),
                    DryRun.despiteExecute, Confirmation.option,
                ],
                arguments: CommandArguments("TOPIC[:PARTITION]", count: 1...Int.max, "the topics"),
                examples: [CommandExample("dmq set-aside discard events --execute", "on all brokers")],
                notes: [
                    "Without --all or --id, a folder stays if it has the last copy of records that restore "
                        + "writes only with --all or --undecided.",
                    "Without --all, it also stays if a restore has failed, or has not seen it.",
                ]),
        ])

    static let command = Subcommand(description: description) { (action: Action, command) in
        let choice = try PartitionChoice(command.arguments, option: "TOPIC")
        if action == .restore, !command.has("to") {
            throw CommandLineError.missingOption("--to", expected: "TOPIC")
        }
        return try await ClientOptions.withOutput(command) { client, output in
            let run = SetAsideCommand(command: command, client: client, output: output)
            let (folders, isComplete) = try await run.find(choice)
            switch action {
            case .list: try run.list(folders)
            case .restore: try await run.restore(folders)
            case .discard: return try await run.discard(folders) && isComplete
            }
            return isComplete
        }
    }

    private let command: ParsedCommand
    private let client: Client
    private let output: Output

    private var admin: Admin { Admin(client) }
    private var isJSON: Bool { command.flag("json") }

    /// - Returns: the chosen folders by partition and age, and whether all brokers have answered.
    private func find(_ choice: PartitionChoice) async throws -> ([SetAsideFolder], Bool) {
        var (folders, isComplete) = ([SetAsideFolder](), true)
        for broker in try await admin.describeCluster(includesFenced: true).brokers {
            do {
                if broker.isFenced { throw CommandFailure("it is offline") }
                folders += try await SetAsideFolder.all(of: broker.id, admin)
            } catch {
                if (error as? ClientError)?.code == .clusterAuthorizationFailed { throw error }
                Terminal.complain(
                    "broker \(broker.id) may have set more aside, but cannot be asked: \(error)")
                isComplete = false
            }
        }
        let ids = command.texts("id")
        folders = folders.filter {
            choice.contains($0.partition) && (ids.isEmpty || ids.contains($0.entry.name))
        }
        for id in ids where !folders.contains(where: { $0.entry.name == id }) {
            throw CommandFailure("no chosen folder has the ID \(id); see dmq set-aside list")
        }
        func order(_ entry: SetAsideResponse.Folder) -> (String, Int32, Int64) {
            (entry.topic, entry.partitionIndex, ~entry.ageMilliseconds)
        }
        return (folders.sorted { order($0.entry) < order($1.entry) }, isComplete)
    }

    private func list(_ folders: [SetAsideFolder]) throws {
        if isJSON {
            for folder in folders { try output.json { Self.write(folder, &$0) } }
            return
        }
        if folders.isEmpty { return try output.line("nothing is set aside") }
        var table = TextTable(columns: [
            ("partition", .left), ("broker", .right), ("id", .left), ("reason", .left), ("loss", .left),
            ("offsets", .left), ("records", .right), ("bytes", .right), ("age", .right),
        ])
        for folder in folders {
            let entry = folder.entry
            let offsets =
                entry.startOffset < entry.endOffset
                ? "\(entry.startOffset)-\(entry.endOffset.rawValue - 1)" : "-"
            let count = entry.recordCount < 0 ? "-" : "\(entry.recordCount)"
            let age = entry.ageMilliseconds < 0 ? "-" : ageText(.milliseconds(entry.ageMilliseconds))
            table.append([
                "\(folder.partition)", "\(folder.broker)", entry.name, entry.reason,
                entry.isLoss ? "yes" : "no",
                offsets, count, "\(entry.sizeBytes)", age,
            ])
        }
        try output.write(Array(table.shown.utf8))
    }

    private static func write(_ folder: SetAsideFolder, _ json: inout JSONText) {
        func known(_ number: Int64) -> Int64? { number < 0 ? nil : number }
        let entry = folder.entry
        json.field("topic", entry.topic)
        json.field("partition", entry.partitionIndex)
        json.field("nodeId", folder.broker)
        json.field("id", entry.name)
        json.field("reason", entry.reason)
        json.field("isLoss", entry.isLoss)
        json.field("startOffset", known(entry.startOffset.rawValue))
        json.field("endOffset", known(entry.endOffset.rawValue))
        json.field("records", known(entry.recordCount))
        json.field("bytes", entry.sizeBytes)
        json.field("ageMs", known(entry.ageMilliseconds))
        json.field("path", entry.path)
    }

    // MARK: discard

    /// - Returns: false if a loss stays, or if all folders do.
    private func discard(_ found: [SetAsideFolder]) async throws -> Bool {
        let scope: DiscardPlan.Scope = command.flag("all") ? .all : command.has("id") ? .byID : .usual
        let plan = await DiscardPlan(found, scope, client, limit: command.duration("timeout"))
        for (group, reason) in plan.spared {
            let ids = group.folders.map(\.entry.name).joined(separator: ", ")
            Terminal.complain(
                "\(group.partition): left out \(ids): \(reason); discard --all removes them too")
        }
        let executes = command.executes
        if !isJSON, plan.spared.isEmpty || !plan.chosen.isEmpty { try list(plan.chosen.flatMap(\.folders)) }
        let lossesKept = plan.spared.flatMap { $0.group.folders }.filter(\.entry.isLoss)
        let offers = Self.restoreOffers(plan)
        if executes {
            // A topic's name does not tell which records have no other copy.
            let loss: Confirmation.Loss = command.has("id") ? .named : .unnamed
            try output.flush()
            if !offers.isEmpty { try Confirmation.require(loss, command, effect: offers) }
            // The folders that tell of the topic's restore may go now, and a second run must decide the same.
            await noteRestore(of: lossesKept.filter { $0.stage == .untouched }, isFinished: false)
        }
        for group in plan.chosen {
            if executes { for folder in group.folders { try await folder.discard(admin) } }
            try show(group, isDiscarded: executes)
            // If a later folder fails, the operator must know which records are gone.
            try output.flush()
        }
        if !isJSON, !plan.chosen.isEmpty {
            try output.flush()
            for offer in offers where !executes { Terminal.complain(offer) }
            try output.line(
                executes
                    ? "\(counted(plan.chosen.flatMap(\.folders).count, "folder")) discarded"
                    : "nothing was changed; add --execute to remove these records for good")
        }
        return !executes || plan.spared.isEmpty || lossesKept.isEmpty && !plan.chosen.isEmpty
    }

    /// A line for each partition whose discarded records a restore could save.
    private static func restoreOffers(_ plan: DiscardPlan) -> [String] {
        plan.chosen.compactMap { group -> String? in
            guard let line = group.restoreCommand else { return nil }
            let records = group.unrestoredCount.map { counted($0, "record") } ?? "its records"
            return "\(group.partition): no restore is known of \(records); to save them, run \(line)"
        }
    }

    private func show(_ group: DiscardPlan.Group, isDiscarded: Bool) throws {
        if isJSON {
            for (index, folder) in group.folders.enumerated() {
                try output.json { json in
                    Self.write(folder, &json)
                    json.field("discarded", isDiscarded)
                    // A record that several folders have counts once.
                    json.field("lastCopies", group.lastCopyCount.map { index == 0 ? $0 : 0 })
                }
            }
        } else if group.byteCount > 0 {
            let what =
                group.lastCopyCount.map { "\(counted($0, "record")) that the partition lacks" }
                ?? "records that were not compared with the partition"
            let outcome = isDiscarded ? "discarded" : "would be discarded"
            try output.line("\(group.partition): \(sizeText(group.byteCount)) \(outcome), with \(what)")
        }
    }

    // MARK: restore

    private func restore(_ found: [SetAsideFolder]) async throws {
        let folders = found.filter { $0.entry.isLoss || command.flag("all") || command.has("id") }
        let others =
            "\(counted(found.count - folders.count, "folder")) without a known loss; see --all and --id"
        guard let last = folders.last else {
            throw CommandFailure(
                found.isEmpty ? "nothing of \(command.arguments[0]) is set aside" : "found only \(others)")
        }
        if folders.count < found.count { Terminal.complain("left out: \(others)") }
        let target = command.text("to")
        if !command.isDryRun { await noteRestore(of: folders, isFinished: false) }
        try await prepare(target, for: last.partition)
        for (number, own) in Dictionary(grouping: folders, by: \.entry.partitionIndex).sorted(by: {
            $0.key < $1.key
        }) {
            var restore = SetAsideRestore(own, client, limit: command.duration("timeout"))
            restore.includesUndecided = command.flag("undecided")
            let place = TopicPartition(topic: target, partition: number)
            let counts = try await restore.run(to: command.isDryRun ? nil : place)
            try show(counts, from: own[0].partition, to: place)
            // If a later partition fails, the operator must know which ones are done.
            try output.flush()
            if !command.isDryRun, counts.undecided == 0 { await noteRestore(of: own, isFinished: true) }
        }
    }

    /// A failure, as of a full disk, must not keep the records from being saved.
    private func noteRestore(of folders: [SetAsideFolder], isFinished: Bool) async {
        for folder in folders {
            do { try await folder.noteRestore(isFinished: isFinished, admin) } catch {
                Terminal.complain(
                    "broker \(folder.broker) cannot note the restore of \(folder.partition): \(error)")
            }
        }
    }

    /// Records keep the number of their partition, and with it the order of each key.
    private func prepare(_ target: String, for last: TopicPartition) async throws {
        let topics = try await admin.describeTopics(target == last.topic ? [target] : [target, last.topic])
        if case .success(let topic) = topics[target] {
            if last.partition < topic.partitions.count { return }
            throw CommandFailure(
                "topic \(target) has no partition \(last.partition); add partitions, or name a new topic")
        }
        let count = max(Int32((try? topics[last.topic]?.get())?.partitions.count ?? 0), last.partition + 1)
        // The records keep their timestamps, so the default retention might delete them at once.
        let settings: [(name: String, value: String)] = [
            ("cleanup.policy", "delete"), ("retention.ms", "-1"),
            ("max.message.bytes", "\(SetAsideRestore.largestRecordByteCount)"),
        ]
        let new = NewTopic(target, partitions: count, settings: settings)
        _ = try await admin.createTopics([new], onlyValidates: command.isDryRun)[target]?.get()
        if !command.isDryRun { await admin.waitUntilKnown(topics: [target]) }
    }

    private func show(
        _ counts: SetAsideRestore.Counts, from source: TopicPartition, to target: TopicPartition
    ) throws {
        if isJSON {
            return try output.json { json in
                json.field("topic", source.topic)
                json.field("partition", source.partition)
                json.field("written", counts.written)
                json.field("present", counts.present)
                json.field("aborted", counts.aborted)
                json.field("undecided", counts.undecided)
            }
        }
        let skipped: [(count: Int, cause: String)] = [
            (counts.present, "that the partition still has"), (counts.aborted, "of aborted transactions"),
            (counts.undecided, "of transactions with an unknown outcome (see --undecided)"),
        ]
        let rest = skipped.filter { $0.count > 0 }.map { "; skipped \($0.count) \($0.cause)" }.joined()
        let done = "\(counted(counts.written, "record")) \(command.outcome("written"))"
        try output.line("\(source): \(done) to \(target)\(rest)")
    }
}

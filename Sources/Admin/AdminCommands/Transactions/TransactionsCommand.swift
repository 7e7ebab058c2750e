internal import ClusterTools
internal import CommandLineKit
internal import CommandSupport
import DMQClient
import RecordFormat
import SystemIO
internal import TextFormats

/// `dmq transactions`: shows transactions, finds those that hang, and ends them.
enum TransactionsCommand {
    private enum Action: String, CommandAction {
        case list, describe, abort
        case findHanging = "find-hanging"
    }

    static let command = Subcommand(description: description) { (action: Action, command) in
        try await ClientOptions.withOutput(command) { client, output in
            switch action {
            case .list: try await list(command, Admin(client, command), output)
            case .describe: try await describe(command, Admin(client, command), output)
            case .findHanging: try await HangingTransactions(command, client, output).run()
            case .abort:
                try await Confirmation.run(.named, command, output) {
                    try await abort($0, Admin(client, $0), $1)
                }
            }
        }
    }

    private static let description = CommandDescription(
        name: "transactions", summary: "Shows transactions, finds those that hang, and ends them.",
        options: ClientOptions.all + [ClientOptions.json],
        subcommands: [
            CommandDescription(
                name: "list", summary: "Lists transactional IDs.",
                options: [
                    CommandOption(
                        "state", .text, placeholder: "STATE", repeats: true,
                        summary: "only transactions in this state: Ongoing, PrepareCommit, CompleteAbort, ..."
                    ),
                    CommandOption(
                        "producer-id", .integer(0...Int.max), placeholder: "ID", repeats: true,
                        summary: "only transactions of this producer"),
                ]),
            CommandDescription(
                name: "describe", summary: "Shows transactional IDs with their transactions.",
                arguments: CommandArguments("ID", count: 1...1000, "transactional IDs"),
                examples: [CommandExample("dmq transactions describe orders-1", "state and partitions")]),
            CommandDescription(
                name: "find-hanging",
                summary: "Finds transactions that are open on a partition, but unknown to their coordinator.",
                options: [
                    CommandOption(
                        "topic", short: "t", .text, placeholder: "TOPIC[:PARTITION,...]", repeats: true,
                        summary: "only on this topic, or on these partitions of it"),
                    CommandOption(
                        "open-for", .duration, default: "15m",
                        summary: "without a record for at least this time"),
                ],
                notes: ["Consumers with read_committed cannot read past such a transaction."]),
            CommandDescription(
                name: "abort", summary: "Aborts a transaction on one partition.",
                options: [
                    CommandOption(
                        "topic", short: "t", .text, placeholder: "TOPIC:PARTITION", isRequired: true,
                        summary: "the partition with the open transaction"),
                    CommandOption(
                        "start-offset", .integer(0...Int.max), placeholder: "OFFSET",
                        summary: "the first offset of the transaction"),
                    CommandOption(
                        "producer-id", .integer(0...Int.max), placeholder: "ID",
                        summary: "its producer, instead of --start-offset"),
                    CommandOption(
                        "producer-epoch", .integer(0...Int(Int16.max)), placeholder: "EPOCH",
                        summary: "the epoch of the producer"),
                    CommandOption(
                        "coordinator-epoch", .integer(0...Int(Int32.max)), placeholder: "EPOCH",
                        default: "0", summary: "the epoch of the coordinator, with --producer-id"),
                    DryRun.option, Confirmation.option,
                ],
                examples: [
                    CommandExample(
                        "dmq transactions abort -t events:3 --start-offset 1000",
                        "the transaction that find-hanging has shown")
                ],
                notes: [
                    "Only for transactions that find-hanging shows. Coordinators end all others."
                ]),
        ])

    // MARK: list

    private static func list(
        _ command: ParsedCommand, _ admin: Admin, _ output: Output
    ) async throws -> Bool {
        let found = try await admin.listTransactions(
            states: command.texts("state"),
            producerIDs: command.texts("producer-id").compactMap { Int64($0).map { ProducerID($0) } })
        try output.list(
            found.found, asJSON: command.flag("json"),
            [
                .text("transactional id", "transactionalId") { $0.id }, .text("state", "state") { $0.state },
                .number("producer", "producerId") { $0.producerID.rawValue },
                .number("coordinator", "coordinator") { $0.coordinator },
            ])
        return try await AbsentCoordinators.report(
            admin, topic: AbsentCoordinators.ofTransactions, "transactions", found.failures,
            to: Terminal.complain)
    }

    // MARK: describe

    private static func describe(
        _ command: ParsedCommand, _ admin: Admin, _ output: Output
    ) async throws -> Bool {
        var isClean = true
        for id in command.arguments {
            let found: TransactionDescription
            do throws(ClientError) {
                found = try await admin.describeTransaction(id)
            } catch {
                Terminal.complain("\(error)")
                isClean = false
                continue
            }
            if command.flag("json") {
                try output.json { json in
                    json.field("transactionalId", found.id)
                    json.field("state", found.state)
                    json.field("producerId", found.producerID.rawValue)
                    json.field("producerEpoch", found.producerEpoch.rawValue)
                    json.field("timeoutMilliseconds", found.timeoutMilliseconds)
                    json.field("startTimestamp", found.startTimestamp)
                    json.field("coordinator", found.coordinator)
                    json.array("partitions") { json in
                        for partition in found.partitions { json.value("\(partition)") }
                    }
                }
                continue
            }
            let since = found.startTimestamp.flatMap(CalendarTime.text(ofMilliseconds:))
            try output.line(
                "\(found.id)  \(found.state)  producer \(found.producerID) epoch \(found.producerEpoch)"
                    + "  time-out \(found.timeoutMilliseconds) ms"
                    + (since.map { "  since \($0)" } ?? "") + "  coordinator \(found.coordinator)")
            for partition in found.partitions { try output.line("  \(partition)") }
        }
        return isClean
    }

    // MARK: abort

    private static func abort(
        _ command: ParsedCommand, _ admin: Admin, _ output: Output
    ) async throws -> Bool {
        let partition = try partition(command.text("topic"))
        let producer: ProducerID
        let epoch: ProducerEpoch
        let coordinatorEpoch: Int32
        if let start = command.integerIfGiven("start-offset") {
            let producers = try await admin.describeProducers(of: [partition])[partition]?.get() ?? []
            let open = producers.first { $0.transactionStart == Offset(Int64(start)) }
            guard let open else {
                throw CommandFailure("no transaction begins at offset \(start) of \(partition)")
            }
            producer = open.producerID
            epoch = open.producerEpoch
            coordinatorEpoch = open.coordinatorEpoch ?? 0
        } else if let id = command.integerIfGiven("producer-id"),
            let number = command.integerIfGiven("producer-epoch")
        {
            producer = ProducerID(Int64(id))
            epoch = ProducerEpoch(Int16(clamping: number))
            coordinatorEpoch = Int32(clamping: command.integer("coordinator-epoch"))
        } else {
            throw CommandLineError.badValue(
                option: "--start-offset", value: "",
                reason: "say where the transaction begins, or --producer-id and --producer-epoch")
        }
        if !command.isDryRun {
            try await admin.abortTransaction(
                of: producer, epoch: epoch, coordinatorEpoch: coordinatorEpoch, on: partition)
        }
        if command.flag("json") {
            try output.json { json in
                json.field("topic", partition.topic)
                json.field("partition", partition.partition)
                json.field("producerId", producer.rawValue)
                json.field("producerEpoch", epoch.rawValue)
                json.field("aborted", !command.isDryRun)
            }
        } else {
            try output.line(
                "transaction of producer \(producer) epoch \(epoch) on \(partition) "
                    + command.outcome("aborted"))
        }
        return true
    }

    private static func partition(_ text: String) throws(CommandLineError) -> TopicPartition {
        let parts = text.split(separator: ":", maxSplits: 1, omittingEmptySubsequences: false)
        guard parts.count == 2, let number = Int32(parts[1]), number >= 0 else {
            throw .badValue(option: "--topic", value: text, reason: "use TOPIC:PARTITION")
        }
        return TopicPartition(topic: String(parts[0]), partition: number)
    }
}

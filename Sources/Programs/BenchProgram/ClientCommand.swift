import Base
import CAllocationCounter
internal import CommandLineKit
import DMQClient
import LoadGenerator
import SystemIO
internal import TextFormats

/// `dmq-bench client`: the loops of an ordinary program with the Swift client, which tools/bench-client
/// compares with librdkafka. Unlike `dmq-bench produce` and `consume` they measure nothing for each record.
struct ClientCommand {
    private enum Loop: String, CaseIterable { case produce, records, batches, group }

    static let description = CommandDescription(
        name: "dmq-bench client",
        summary: "Measures records per second and allocations of the Swift client, and prints JSON.",
        options: ClusterAccess.options + [
            CommandOption(
                "loop", .choice(Loop.allCases.map(\.rawValue)), default: "produce",
                summary: "produce, or consume: copied records, batches in place, or records in a group"),
            CommandOption("topic", .text, default: "dmq-bench", summary: "topic to write or read"),
            CommandOption(
                "records", .integer(1...1_000_000_000), default: "1000000", summary: "number of records"),
            CommandOption(
                "record-bytes", .integer(1...1_000_000), default: "100", summary: "size of a record's value"),
            CommandOption(
                "batch-bytes", .integer(1...1_000_000), default: "16384", summary: "size of a batch"),
        ])

    private let client: Client
    private let topic: String
    private let count: Int
    private let recordByteCount: Int

    static func run(_ command: ParsedCommand) async throws {
        try await ClientCommand(
            client: try Client(ClusterAccess.configuration(command)), topic: command.text("topic"),
            count: command.integer("records"), recordByteCount: command.integer("record-bytes")
        ).measure(Loop(rawValue: command.text("loop")) ?? .produce, command.integer("batch-bytes"))
    }

    private func measure(_ loop: Loop, _ batchByteCount: Int) async throws {
        let clock = SystemClock()
        let (start, allocations) = (clock.monotonicNanoseconds(), dmq_process_allocation_count())
        let goodCount =
            switch loop {
            case .produce: try await produce(batchByteCount)
            case .records: try await read(makeConsumer().records)
            case .batches: try await read(makeConsumer().batches)
            case .group: try await readInGroup()
            }
        let seconds = Double(clock.monotonicNanoseconds() - start) / 1e9
        if goodCount != count {
            throw BenchmarkError.wrongResult("\(goodCount) of \(count) records of \(recordByteCount) bytes")
        }
        printJSON { json in
            json.field("recordsPerSecond", Double(count) / seconds)
            json.field("allocations", Int(dmq_process_allocation_count() - allocations))
        }
    }

    /// - Returns: the number of acknowledged records.
    private func produce(_ batchByteCount: Int) async throws -> Int {
        var configuration = ProducerConfiguration()
        configuration.batchByteCount = batchByteCount
        let producer = try Producer(client, configuration)
        let value = [UInt8](repeating: UInt8(ascii: "x"), count: recordByteCount)
        let delivered = Locked(0)
        let completion: DeliveryCompletion = { if case .success = $0 { delivered.withLock { $0 += 1 } } }
        for _ in 0..<count {
            try await producer.enqueue(topic: topic, key: nil, value: value, completion: completion)
        }
        try await producer.close()
        return delivered.withLock { $0 }
    }

    private func makeConsumer() async throws -> Consumer {
        let consumer = try Consumer(client)
        for found in try await client.topic(topic).partitions {
            consumer.add([TopicPartition(topic: topic, partition: found.partition): .earliest])
        }
        return consumer
    }

    private func readInGroup() async throws -> Int {
        var group = GroupConsumerConfiguration(groupID: "dmq-bench-\(SystemRandom.seed())", topics: [topic])
        group.start = .earliest
        return try await client.withGroupConsumer(group) { try await read($0.records) }
    }

    /// - Returns: the number of records with the expected size.
    private func read(_ records: ConsumerRecords) async throws -> Int {
        var (seen, good) = (0, 0)
        for try await record in records {
            if record.value?.count == recordByteCount { good += 1 }
            seen += 1
            if seen == count { break }
        }
        return good
    }

    /// - Returns: the number of records with the expected size.
    private func read(_ batches: FetchedBatches) async throws -> Int {
        let decompressor = Decompressor()
        var (seen, good) = (0, 0)
        for try await batch in batches {
            try batch.forEach(decompressor) { record, _ in
                if let value = record.value, value.byteCount == recordByteCount { good += 1 }
                seen += 1
                return seen < count
            }
            if seen == count { break }
        }
        return good
    }
}

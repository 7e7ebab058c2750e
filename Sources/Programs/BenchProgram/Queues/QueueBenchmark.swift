import Base
import CBaseline
internal import CommandLineKit
@_spi(Commands) import DMQClient
import LogStorage
import RecordFormat
import SystemIO

/// A broker with one partition, and the scenarios of `dmq-bench queue`. Acknowledgements are synced.
final class QueueBenchmark {
    /// The result of one measurement.
    struct Row {
        let name: String
        let figures: KeyValuePairs<String, Double>
    }

    /// The time on the clock, and the CPU time of the broker.
    private typealias Seconds = (elapsed: Double, broker: Double)

    private static let topic = "jobs"
    private static let roundCount = 3
    private static let recordsPerSlowMember = 50

    private let command: ParsedCommand
    private let server: TestedCluster
    private let client: Client
    private let clock = SystemClock()
    private var groupCount = 0

    init(_ command: ParsedCommand) throws {
        self.command = command
        let locks = [
            "group.share.max.partition.max.record.locks=10000",
            "group.share.partition.max.record.locks=\(command.integer("locks"))",
        ]
        server = try ClusterPlan(
            server: command.textIfGiven("server") ?? ClusterPlan.neighbour,
            settings: locks + command.texts("set"), directory: command.text("directory")
        ).start()
        try server.makeTopic(Self.topic, partitionCount: 1)
        client = try Client(ClientConfiguration(bootstrapServers: [server.address(of: 0)]))
    }

    // MARK: Common steps

    private func produce(_ count: Int, headers: (Int) -> [RecordHeader] = { _ in [] }) async throws {
        var configuration = ProducerConfiguration()
        configuration.batchByteCount = 16 << 10
        let producer = try Producer(client, configuration)
        let value = [UInt8](repeating: UInt8(ascii: "x"), count: command.integer("record-bytes"))
        for number in 0..<count {
            try await producer.enqueue(topic: Self.topic, key: nil, value: value, headers: headers(number))
        }
        try await producer.close()
    }

    /// Creates a share group that begins at the first record.
    private func makeGroup() async throws -> ShareConsumerConfiguration {
        groupCount += 1
        var group = ShareConsumerConfiguration(groupID: "queue-\(groupCount)", topics: [Self.topic])
        group.maximumRecordCount = command.integer("locks")
        let start = [TopicPartition(topic: Self.topic, partition: 0): Offset.zero]
        for result in try await Admin(client).setShareGroupOffsets(of: group.groupID, start).values {
            try result.get()
        }
        return group
    }

    private func seconds(since start: Seconds = (0, 0)) -> Seconds {
        let cpu = Double(server.children[0].processorTime.total) / 1e9
        return (Double(clock.monotonicNanoseconds()) / 1e9 - start.elapsed, cpu - start.broker)
    }

    /// Reads records in place, and accepts them batch by batch.
    private func drain(_ count: Int, from consumer: ShareConsumer, each: (Offset) -> Void = { _ in })
        async throws
    {
        let decompressor = Decompressor()
        let patience = command.duration("delay").wholeMilliseconds + 60_000
        var (seen, repeated) = (0, 0)
        while seen < count {
            guard let batch = try await consumer.fetch(milliseconds: patience) else { break }
            try batch.forEach(decompressor) { record, _, deliveryCount in
                each(record.offset)
                seen += 1
                repeated += deliveryCount - 1
                return true
            }
            consumer.accept(batch)
        }
        try await consumer.commit()
        if seen != count || repeated > 0 {
            throw BenchmarkError.wrongResult("\(seen) of \(count) records, \(repeated) repeated")
        }
    }

    // MARK: Throughput

    /// The medians of alternating runs. Each is timed from its first records on, so without joining.
    func throughput(count: Int) async throws -> [Row] {
        try await produce(count + 1)
        var runs: [[Seconds]] = [[], [], []]
        for _ in 0..<Self.roundCount {
            runs[1].append(try await readQueue(count, holdsFirst: false))
            runs[2].append(try await readQueue(count, holdsFirst: true))
            runs[0].append(try await readInConsumerGroup(count))
        }
        let medians = runs.map { $0.sorted { $0.elapsed < $1.elapsed }[Self.roundCount / 2] }
        return zip(["consumer group", "share group", "share group, one stuck record"], medians).map {
            name, time in
            let (rate, cost) = (Double(count) / time.elapsed, time.broker * 1e6 / Double(count))
            let ratio = medians[0].elapsed / time.elapsed
            return Row(
                name: name,
                figures: ["recordsPerSecond": rate, "ratio": ratio, "brokerMicrosecondsPerRecord": cost])
        }
    }

    private func readQueue(_ count: Int, holdsFirst: Bool) async throws -> Seconds {
        try await client.withShareConsumer(try await makeGroup()) { consumer in
            if let first = try await consumer.fetch(milliseconds: nil, recordCount: 1), !holdsFirst {
                consumer.accept(first)
            }
            let start = seconds()
            try await drain(count, from: consumer)
            return seconds(since: start)
        }
    }

    private func readInConsumerGroup(_ count: Int) async throws -> Seconds {
        var group = GroupConsumerConfiguration(groupID: "readers-\(groupCount)", topics: [Self.topic])
        (group.start, group.groupProtocol) = (.earliest, .consumer)
        return try await client.withGroupConsumer(group) { consumer in
            let decompressor = Decompressor()
            var start: Seconds = (0, 0)
            var seen = 0
            for try await batch in consumer.batches {
                if seen == 0 { start = seconds() }
                try batch.forEach(decompressor) { _, _ in
                    seen += 1
                    return true
                }
                if seen > count { break }
            }
            return seconds(since: start)
        }
    }

    // MARK: Slow members

    /// Groups of doubling size, whose members take one record at a time.
    func slowMembers() async throws -> [Row] {
        let (largest, work) = (command.integer("members"), command.duration("work").wholeMilliseconds)
        try await produce(largest * Self.recordsPerSlowMember)
        var rows: [Row] = []
        var single = 0.0
        for size in sequence(first: 1, next: { $0 < largest ? min(2 * $0, largest) : nil }) {
            var group = try await makeGroup()
            group.maximumRecordCount = 1
            let start = seconds()
            try await withThrowingTaskGroup(of: Void.self) { [client, group] tasks in
                for _ in 0..<size {
                    tasks.addTask { try await Self.work(in: group, milliseconds: work, client) }
                }
                try await tasks.waitForAll()
            }
            let rate = Double(size * Self.recordsPerSlowMember) / seconds(since: start).elapsed
            if size == 1 { single = rate }
            rows.append(
                Row(name: "group of \(size)", figures: ["recordsPerSecond": rate, "ratio": rate / single]))
        }
        return rows
    }

    private static func work(in group: ShareConsumerConfiguration, milliseconds: Int64, _ client: Client)
        async throws
    {
        try await client.withShareConsumer(group) { consumer in
            for try await record in consumer.records.prefix(recordsPerSlowMember) {
                try await client.pause(milliseconds: milliseconds)
                consumer.accept(record)
            }
        }
    }

    // MARK: Delayed records

    /// Records with a time each, all of which the broker knows before the first is due.
    func delayed(count: Int) async throws -> Row {
        let (group, admin) = (try await makeGroup(), Admin(client))
        try await admin.alterSettings(
            of: .group(group.groupID), [("dmq.share.deliver.at.enable", .set("true"))])
        let first = clock.wallClockMilliseconds() + command.duration("delay").wholeMilliseconds
        let (rate, jitter) = (command.integer("rate"), command.duration("jitter").wholeMilliseconds)
        var random = SeededGenerator(seed: 1)
        let times = (0..<count).map { (number: Int) -> Int64 in
            let even = Int64(number * 1000 / rate)
            return first + even + Int64.random(in: 0...jitter, using: &random)
        }
        try await produce(count) { [.deliver(at: Timestamp(times[$0]))] }
        let (start, emptySize) = (seconds(), server.residentByteCount)
        return try await client.withShareConsumer(group) { consumer in
            while try await admin.shareGroupOffsets(of: group.groupID).values.first?.get().figures?.delayed
                != Int64(count)
            {
                guard try await consumer.fetch(milliseconds: 100) == nil else {
                    throw BenchmarkError.wrongOptions("records were due before all were read; raise --delay")
                }
            }
            let waitingSize = server.residentByteCount
            var lateness = LatencyHistogram()
            var earlyCount = 0
            try await drain(count, from: consumer) { offset in
                let late = clock.wallClockMilliseconds() - times[Int(offset.rawValue)]
                if late < 0 { earlyCount += 1 } else { lateness.record(UInt64(late)) }
            }
            if earlyCount > 0 { throw BenchmarkError.wrongResult("\(earlyCount) records came early") }
            let growth = Double(max(waitingSize, server.residentByteCount, emptySize) - emptySize) / 1_048_576
            let late: [Double] = [lateness.percentile(50), lateness.percentile(99), lateness.maximum].map {
                Double($0)
            }
            return Row(
                name: "\(count) delayed records",
                figures: [
                    "brokerMiB": growth, "brokerSeconds": seconds(since: start).broker,
                    "p50Milliseconds": late[0],
                    "p99Milliseconds": late[1], "maxMilliseconds": late[2],
                ])
        }
    }
}

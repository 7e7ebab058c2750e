import Base
internal import ClusterTools
internal import CommandSupport
import DMQClient
import RecordFormat
import SystemIO

/// One run of `dmq consume --group`: reads the partitions that the group assigns, and commits what was
/// printed.
final class GroupConsumeRun {
    private let options: ConsumeOptions
    private let client: Client
    private let printer: RecordPrinter
    private let consumer: Consumer
    private let member: GroupMember
    private let clock = SystemClock()
    /// Offsets to commit: after the last printed record of each partition.
    private var positions: [TopicPartition: Offset] = [:]
    private var lastCommit: UInt64 = 0

    private static let commitNanoseconds: UInt64 = 5_000_000_000

    init(_ options: ConsumeOptions, _ client: Client, _ printer: RecordPrinter) throws {
        self.options = options
        self.client = client
        self.printer = printer
        let consumer = try Consumer(client, options.configuration)
        self.consumer = consumer
        var group = GroupConsumerConfiguration(groupID: options.group ?? "", topics: [])
        group.fetching = options.configuration
        member = GroupMember(client, group) { consumer.interrupt() }
    }

    private enum End { case done, rebalance }

    /// - Returns: whether all assigned partitions could be read.
    func run() async throws -> Bool {
        let stop = try StopRequest { [consumer, member] in
            consumer.interrupt()
            // Members that wait for a rebalance cannot look at `isRequested`.
            if member.isJoining { Task { await member.leave() } }
        }
        defer {
            consumer.close()
            stop.end()
        }
        do {
            var unavailable = Unavailable()
            while true {
                let end = try await readAssignment(stop, &unavailable)
                try await commit()
                if end == .done { break }
                consumer.assign([:])
            }
            await member.leave()
            unavailable.complain()
            return unavailable.isEmpty
        } catch ClientError.closed where stop.isRequested {
            return true
        } catch {
            // What was printed is committed if possible, then the other members get the partitions.
            try? await commit()
            await member.leave()
            throw error
        }
    }

    /// Joins the group, and reads until it rebalances.
    private func readAssignment(_ stop: StopRequest, _ unavailable: inout Unavailable) async throws -> End {
        let topics = try await options.topics.find(client)
        let assigned = try await member.join(topics: topics.map(\.name))
        let starts = assigned.mapValues { $0.map { .offset($0) } ?? options.start }
        let found = try await ReadingRange(starts, client, isolation: options.configuration.isolation)
        // Also partitions without records get a committed offset. With `--from end` the group would otherwise
        // miss records that come before its next start.
        for (partition, offset) in assigned where offset == nil {
            positions[partition] = found.positions[partition]
        }
        var range = options.exits ? found : nil
        defer {
            for (partition, error) in range?.unavailable.errors ?? [:] { unavailable.add(partition, error) }
        }
        if options.exits {
            consumer.assign(found.starts)
        } else {
            consumer.assign(
                starts.merging(found.positions.mapValues { .offset($0) }) { _, resolved in resolved })
        }
        let known = topics.flatMap { topic in
            topic.partitions.map { TopicPartition(topic: topic.name, partition: $0.partition) }
        }
        var watch = TopicWatch(options.topics, client, Set(known))
        var reporter = OutageReporter()
        while !stop.isRequested && !printer.isDone && range?.isDone != true {
            if member.mustJoin() { return .rebalance }
            if let records = try await consumer.fetch(milliseconds: ConsumeRun.waitMilliseconds) {
                let end = range.map { $0.ends[records.partition] ?? .zero } ?? Offset(.max)
                let position = try await printer.show(records, before: end)
                if end > .zero { positions[records.partition] = position }
                range?.advance(records.partition, to: position)
            } else if range == nil {
                try await reporter.look(at: consumer)
            } else {
                try await range?.review(consumer, outageMilliseconds: options.timeoutMilliseconds)
            }
            if clock.monotonicNanoseconds() - lastCommit >= Self.commitNanoseconds { try await commit() }
            // New partitions are assigned when the group rebalances.
            if await !watch.newPartitions().isEmpty { return .rebalance }
        }
        return .done
    }

    private func commit() async throws {
        lastCommit = clock.monotonicNanoseconds()
        if positions.isEmpty { return }
        let offsets = positions
        positions = [:]
        try await member.commit(offsets, readBy: consumer)
    }
}

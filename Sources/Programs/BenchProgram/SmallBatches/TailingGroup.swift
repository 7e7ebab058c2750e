import Base
import DMQClient
import RecordFormat
import SystemIO

/// A consumer group that reads a new topic while it is written. Each member has a client of its own.
final class TailingGroup {
    private struct State {
        /// Positions and not counts, because a rebalance can deliver records twice.
        var positions: [TopicPartition: Int64] = [:]
        var failure: (any Error)?
    }

    private let cluster: TestedCluster
    private let state = Locked(State())
    private var members: [(client: Client, consumer: GroupConsumer, reader: Task<Void, Never>)] = []

    /// Returns once the members share all partitions.
    init(memberCount: Int, partitionCount: Int, _ cluster: TestedCluster) throws {
        self.cluster = cluster
        var group = GroupConsumerConfiguration(groupID: "tail", topics: [TestedCluster.topic])
        group.start = .earliest
        for _ in 0..<memberCount {
            let client = try Client(ClientConfiguration(bootstrapServers: [cluster.address(of: 0)]))
            let consumer = try GroupConsumer(client, group)
            let reader = Task.detached { [state] in await TailingGroup.read(consumer, state) }
            members.append((client, consumer, reader))
        }
        try wait(for: "the group's assignment") {
            let counts = members.map(\.consumer.assignment.count)
            return !counts.contains(0) && counts.reduce(0, +) == partitionCount
        }
    }

    deinit {
        try? blocking { [members] in
            for member in members { member.reader.cancel() }
            for member in members {
                await member.reader.value
                try? await member.consumer.close()
                await member.client.close()
            }
        }
    }

    var recordCount: UInt64 { UInt64(state.withLock { $0.positions.values.reduce(0, +) }) }

    /// Returns once the group has read exactly this many records in all.
    func awaitRecords(_ count: UInt64) throws {
        try wait(for: "the group to read \(count) records") { recordCount == count }
    }

    private func wait(for what: String, until isTrue: () -> Bool) throws {
        try cluster.wait(for: what) { isTrue() || state.withLock { $0.failure != nil } }
        if let failure = state.withLock({ $0.failure }) { throw failure }
    }

    private static func read(_ consumer: GroupConsumer, _ state: Locked<State>) async {
        do {
            for try await records in consumer.batches {
                let (partition, position) = (records.partition, records.nextPosition.rawValue)
                state.withLock { $0.positions[partition] = max(position, $0.positions[partition] ?? 0) }
            }
        } catch {
            state.withLock { $0.failure = error }
        }
    }
}

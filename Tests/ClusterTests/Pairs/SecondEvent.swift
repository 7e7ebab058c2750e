import Base
import ClusterMetadata
import KafkaProtocol
import NodeLinks
import ObjectStore
import RecordFormat
import SimulationKit

@testable import Broker
@testable import BrokerCore

/// The event that meets a `FileEvent` on node 1, or a `Mistake`, before the cluster has dealt with it.
enum SecondEvent: Equatable {
    /// Node 1 suffers a second change.
    case also(FileEvent)
    /// All nodes crash, node 2 is damaged too, and the intact node 3 returns after the elections.
    case peer(FileEvent)
    /// The nodes start again in the given order.
    case crashAll([Int32]), stopAll([Int32])
    case rollingRestart
    /// A reassignment leaves only the replica of node 1.
    case shrink
    /// A reassignment replaces or removes another replica, or moves the only one.
    case move
    case retention, compaction, fullDisk, retentionOnFullDisk
    /// The node is cut off from the two others.
    case unreachable(Int32)
    case unreachableBucket, refusingBucket

    private static let orders: [[Int32]] = [
        [1, 2, 3], [1, 3, 2], [2, 1, 3], [2, 3, 1], [3, 1, 2], [3, 2, 1],
    ]

    static let all: [SecondEvent] =
        [
            .also(.indexesRemoved), .also(.inventoryRemoved), .peer(.oldBit), .peer(.recentBit),
            .peer(.folderRemoved),
            .rollingRestart, .shrink, .move, .retention, .compaction, .fullDisk, .retentionOnFullDisk,
            .unreachable(1), .unreachable(2), .unreachableBucket, .refusingBucket,
        ] + orders.flatMap { order -> [SecondEvent] in [.crashAll(order), .stopAll(order)] }

    var name: String {
        switch self {
        case .also(let event): "also-\(event)"
        case .peer(let event): "peer-\(event)"
        case .crashAll(let order): "crashAll-" + order.map { "\($0)" }.joined()
        case .stopAll(let order): "stopAll-" + order.map { "\($0)" }.joined()
        case .unreachable(let id): "unreachable-\(id)"
        default: "\(self)"
        }
    }

    var stopsQuorum: Bool {
        switch self {
        case .peer, .crashAll, .stopAll, .retention: true
        default: false
        }
    }

    var damage: (event: FileEvent, node: Int32)? {
        switch self {
        case .also(let event): (event, 1)
        case .peer(let event): (event, 2)
        default: nil
        }
    }
}

extension PairRun {
    /// Plays the second event around the first one, which happens in `strike`.
    func playEvents() throws {
        if pair.mistake?.kind == .clone { try mistaken?.startClones() }
        switch pair.second {
        case .also: try strike(thenStarting: [1])
        case .peer:
            crash(3)
            try cluster.wait("b3 leaves the in-sync replicas") {
                cluster.partitions.allSatisfy { cluster.image($0)?.inSyncReplicas.contains(3) == false }
            }
            try strike(crashing: [1, 2], thenStarting: [1, 2])
            work()
        case .crashAll(let order):
            try strike(crashing: [1, 2, 3], thenStarting: order.dropLast())
            work()
        case .stopAll(let order):
            for id: Int32 in [3, 2] { try cluster.stop(id) }
            try strike(stops: true, thenStarting: order.dropLast())
            work()
        case .rollingRestart:
            try strike(thenStarting: [1])
            for id: Int32 in [2, 3, 1] {
                try cluster.stop(id)
                client.write()
                start([id])
            }
        case .shrink: try reassign(to: [[1], [1], [1]])
        case .move: try reassign(to: [[3], [1, 3], [1, 3]])
        case .retention:
            // Node 1 must judge its files while the other replica of two cannot repair them.
            try cluster.stop(2)
            try strike(thenStarting: [1])
            try expireOldRecords()
            work()
        case .compaction:
            try strike(thenStarting: [])
            try order { [history] in
                try history.set(["min.compaction.lag.ms": "0"], of: TopicShape.partitions(.compacted))
            }
            // Only the second compaction of a tombstone purges it.
            work { history.compact() }
            start([1])
            work { history.compact() }
        case .fullDisk, .retentionOnFullDisk: try fillDisk()
        case .unreachable(let id):
            try strike(thenStarting: id == 1 ? [1] : [])
            for other: Int32 in 1...3 where other != id { simulation.network.cuts.cutBothWays(id, other) }
            start([1])
            work(milliseconds: 1200)
        case .unreachableBucket, .refusingBucket: try loseBucket()
        }
    }

    /// Lets time pass while a producer writes.
    private func work(milliseconds: UInt64 = 600, _ step: () -> Void = {}) {
        for _ in 0..<3 {
            client.write(waitMilliseconds: 0)
            step()
            simulation.run(milliseconds: milliseconds / 3)
        }
    }

    /// Asks while node 1 is down, so that the reassignment can end as soon as that node counts as in sync.
    /// - Parameter targets: the new replicas of topics with one, two and three replicas.
    private func reassign(to targets: [[Int32]]) throws {
        try strike(thenStarting: [])
        let request = AlterPartitionReassignmentsRequest(
            timeoutMilliseconds: 1000,
            topics: TopicShape.all.map {
                .init(
                    name: $0.partition.topic,
                    partitions: [.init(partitionIndex: 0, replicas: targets[$0.replicas.count - 1])])
            })
        try order { [cluster] in try cluster.site.insist(request, 0) }
        start([1])
        work()
    }

    private func expireOldRecords() throws {
        for index in owed.indices where owed[index].shape.kind != .compacted {
            owed[index].expiredEnd = history.start(of: .young, owed[index].shape)
        }
        try order { [history] in
            try history.set(["retention.ms": PairHistory.hour], of: history.cluster.partitions)
        }
    }

    private func fillDisk() throws {
        // Set-aside records give way if that restores the reserve. With this one they must stay.
        if pair.second == .fullDisk { simulation.settingChanges["dmq.disk.reserve.bytes"] = "1048576" }
        try strike(thenStarting: [1])
        if pair.second == .retentionOnFullDisk { try expireOldRecords() }
        let server = simulation.machine(1)
        // With no capacity the disk stays full when files are deleted, as if another program took the room.
        server.disk.setCapacity(pair.second == .fullDisk ? server.disk.usedByteCount + 8192 : 0)
        server.node?.scrubNow()
        work()
        if pair.second == .retentionOnFullDisk { try cluster.stop(1) }
    }

    /// The operator follows the advice of health too early, which must cost no record that the bucket has.
    private func loseBucket() throws {
        if pair.second == .refusingBucket {
            store.failure = ObjectStoreError(.refused, "the token has expired")
        }
        store.isDown = true
        try strike(thenStarting: [1])
        simulation.machine(1).node?.scrubNow()
        work(milliseconds: 1200)
        try giveUp(TopicShape.partitions(.tiered))
    }
}

import Base
import ClusterMetadata
import ClusterRules
import KafkaProtocol
import RecordFormat
import RemoteLog
import SimulationKit

@testable import Broker
@testable import BrokerCore
@testable import LogStorage

/// A topic with one partition, whose replicas are on the first nodes.
struct TopicShape: Hashable {
    enum Kind: CaseIterable { case plain, compacted, transactional, tiered }

    let kind: Kind
    let replicas: [Int32]
    let partition: TopicPartition

    static let all = Kind.allCases.flatMap { kind in
        [[1], [1, 2], [1, 2, 3]].map { (replicas: [Int32]) in
            TopicShape(
                kind: kind, replicas: replicas,
                partition: TopicPartition(topic: "\(kind)\(replicas.count)", partition: 0))
        }
    }

    static func partitions(_ kinds: Kind...) -> [TopicPartition] {
        all.filter { kinds.contains($0.kind) }.map(\.partition)
    }
}

/// Fills topics of all shapes before a pair of events. Each log gets about eight segments, in four parts.
final class PairHistory {
    /// The parts that follow the first one, which is two hours old and has a backup.
    enum Part {
        /// The first records that retention must keep. Compacted topics are compacted up to about here.
        case young
        /// Records below the recovery point. Tiered topics have them on the disks and in the bucket.
        case checkpointed
        /// Records above the recovery point. The journal has all but the first batch, which is too large.
        case recent
    }

    let cluster: ScriptedCluster
    /// The files of each node when only the first part was written.
    private(set) var backups: [Int32: DiskImage] = [:]
    private let plain: ScriptedWriter
    private let transactional: ScriptedWriter
    private var starts: [Part: (plain: Offset, transactional: Offset)] = [:]
    private var roundCount = 0

    static let backupAgeMilliseconds: Int64 = 7_200_000
    /// As a retention time, it lets the first part expire. As a compaction lag, it protects the others.
    static let hour = "3600000"
    static let bulkByteCount = 350
    private static let segmentBytes = "640"

    init(_ cluster: ScriptedCluster, before pair: EventPair) throws {
        let event = pair.first
        let stopsForBackup = event == .backupRestored
        self.cluster = cluster
        for shape in TopicShape.all {
            var settings = [
                "segment.bytes": Self.segmentBytes, "min.insync.replicas": "\(min(shape.replicas.count, 2))",
                "min.compaction.lag.ms": "\(2 * Self.backupAgeMilliseconds)",
            ]
            if event == .onlySegmentRestored, shape.kind == .plain { settings["segment.bytes"] = "100000" }
            if shape.kind == .tiered {
                settings.merge(["remote.storage.enable": "true", "local.retention.ms": Self.hour]) { $1 }
            }
            _ = try cluster.create(
                shape.partition.topic, replicas: shape.replicas, isCompacted: shape.kind == .compacted,
                settings)
        }
        plain = try ScriptedWriter(cluster, partitions: TopicShape.partitions(.plain, .compacted, .tiered))
        transactional = try ScriptedWriter(cluster, partitions: TopicShape.partitions(.transactional))
        for _ in 0..<2 { try writeRound() }
        if stopsForBackup { try cluster.stop(1) } else { try checkpoint() }
        for server in cluster.servers { backups[server.id] = DiskImage(of: server.disk) }
        let restarts = pair.mistake?.kind == .earlierSnapshot
        if restarts { try cluster.enter(.stopped) }
        try cluster.startAll()
        if stopsForBackup || restarts { try cluster.settle() }
        skipBackupAge()
        try writeYoungParts()
    }

    /// The jump stands for time that has passed, so the nodes must not doubt it.
    private func skipBackupAge() {
        cluster.simulation.clock.jumpWallClock(byMilliseconds: Self.backupAgeMilliseconds)
        let now = cluster.simulation.clock.wallClockMilliseconds()
        let readings = cluster.servers.map { ClockReading(node: $0.id, shown: now, trusted: now) }
        for server in cluster.servers {
            server.node?.lanes.first.core.clock.withTable { $0.noteResponse(readings) }
        }
    }

    func writer(of shape: TopicShape) -> ScriptedWriter {
        shape.kind == .transactional ? transactional : plain
    }

    func start(of part: Part, _ shape: TopicShape) -> Offset {
        (shape.kind == .transactional ? starts[part]?.transactional : starts[part]?.plain) ?? .zero
    }

    private func writeYoungParts() throws {
        begin(.young)
        try write("young")
        try writeRound()
        try mergeSegments()
        begin(.checkpointed)
        for _ in 0..<2 { try writeRound() }
        try cluster.wait("the oldest segments are only in the bucket") {
            TopicShape.partitions(.tiered).flatMap(cluster.logs).allSatisfy {
                $0.segments[0].baseOffset > .zero
            }
        }
        try checkpoint()
        try write("after the checkpoint")
        begin(.recent)
        try write(String(repeating: "b", count: Self.bulkByteCount))
        try writeRound()
        try write("last")
    }

    private func begin(_ part: Part) { starts[part] = (plain.endOffset, transactional.endOffset) }

    private func write(_ key: String) throws {
        for writer in [plain, transactional] { try writer.write([key]) }
    }

    private func writeRound() throws {
        roundCount += 1
        try plain.write((1...5).map { "kept \(roundCount).\($0)" })
        try plain.write(
            ["replaced", "deleted \(roundCount)", "plain \(roundCount)"],
            deleting: "deleted \(roundCount - 1)")
        try transactional.writeRound()
    }

    /// Compacts the sealed segments into one, so that the backup has segments that the logs no longer have.
    private func mergeSegments() throws {
        let partitions = TopicShape.partitions(.compacted)
        // Compaction stops at the recovery point.
        try checkpoint()
        try set(["segment.bytes": "4000", "min.compaction.lag.ms": "0"], of: partitions)
        try cluster.wait("the logs are compacted") {
            compact()
            return partitions.flatMap(cluster.logs).allSatisfy { $0.segmentCount == 2 }
        }
        try set(["segment.bytes": Self.segmentBytes, "min.compaction.lag.ms": Self.hour], of: partitions)
    }

    private func checkpoint() throws {
        try cluster.wait("a checkpoint has all records") {
            onAllLanes { $0.maintenance?.checkpoint() }
            return cluster.partitions.flatMap(cluster.logs).allSatisfy {
                $0.checkpoints.recoveryPoint == $0.logEndOffset
            }
        }
    }

    func compact() {
        onAllLanes {
            $0.core.compact()
            if $0.core.logs.wantsCheckpoint { $0.maintenance?.checkpoint() }
        }
    }

    /// Starts a periodic duty at once, which is cheaper than a wait for its timer.
    private func onAllLanes(_ duty: @escaping @Sendable (BrokerLane) -> Void) {
        for node in cluster.servers.compactMap(\.node) where node.isServing {
            node.process.run { for lane in node.lanes.all { lane.perform(duty) } }
        }
    }

    func set(_ values: KeyValuePairs<String, String>, of partitions: [TopicPartition]) throws {
        let request = IncrementalAlterConfigsRequest(
            resources: partitions.map {
                .init(
                    resourceType: ConfigurationResourceType.topic.rawValue, resourceName: $0.topic,
                    configs: values.map { .init(name: $0, value: $1) })
            })
        try cluster.site.insist(request, 1)
    }
}

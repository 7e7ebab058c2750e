import Base
import ClusterMetadata
import LogStorage
import RecordFormat
import RemoteLog
import Settings

@testable import Broker
@testable import BrokerCore
@testable import BrokerTiering

/// A simulated cluster whose topic is tiered, and keeps next to nothing on its disks. Checks that
///
/// - no record leaves a disk before its upload is committed
/// - the bucket has every committed segment, at all times
/// - in the end it has all records and their manifests, and no other object.
final class TieredCluster: @unchecked Sendable {
    // @unchecked: everything runs on the thread of the simulation.
    let simulation: ClusterSimulation
    let store: SimulatedObjectStore
    /// Runs when all checks have passed, while the nodes still serve.
    var epilogue: (TieredCluster) throws -> Void = { _ in }
    /// A planted bug: leaders evict what is not uploaded.
    var evictsEarly = false
    /// The uploads that were committed while faults happened.
    private(set) var uploadCount = 0
    private var logs: [CommittedLog?] = []
    private var checked: (image: RemoteLogsImage, changeCount: Int)?

    static let partitions = (0..<Int32(ClusterSimulation.partitionCount)).map {
        TopicPartition(topic: ClusterSimulation.topic, partition: $0)
    }

    convenience init(seed: UInt64, faults: [ClusterFault]?, serverCount: Int32? = nil) throws {
        self.init(try ClusterSimulation(seed: seed, faults: faults, serverCount: serverCount))
    }

    init(_ simulation: ClusterSimulation) {
        self.simulation = simulation
        store = SimulatedObjectStore(simulation)
        simulation.tiering = self
        let settings: [String: String?] = [
            "dmq.remote.storage.url": store.url, "remote.log.manager.task.interval.ms": "50",
            "dmq.remote.upload.interval.ms": "250", "dmq.remote.sweep.interval.ms": "700",
            "dmq.remote.describe.interval.ms": "300", "dmq.remote.chunk.bytes": "3000",
            "dmq.remote.cache.bytes": "60000", "log.local.retention.bytes": "0",
            "log.retention.check.interval.ms": "300",
        ]
        simulation.settingChanges.merge(settings) { $1 }
        simulation.addCheck { [unowned self] in check($0) }
    }

    /// - Returns: what was found wrong, with the end of the trace.
    func run(milliseconds: UInt64) -> String? {
        simulation.run(faultMilliseconds: milliseconds).map { failure in
            "seed \(simulation.seed): \(failure)\n" + simulation.trace.all.suffix(80).joined(separator: "\n")
        }
    }

    /// A job and its report are two events, and the node may crash after either.
    func storage(of process: LaneProcess, _ settings: SettingValues, _ logger: Logger) -> RemoteStorage {
        nonisolated(unsafe) weak let process = process
        return RemoteStorage(store, settings, logger: logger) { [unowned self] purpose, work, then in
            step(of: process, purpose) { [self] in
                work()
                step(of: process, purpose, then)
            }
            return true
        }
    }

    private func step(
        of process: LaneProcess?, _ purpose: RemoteStorage.Purpose, _ body: @escaping () -> Void
    ) {
        let planner: FaultPlanner = simulation.planner
        let isSlow = !simulation.isCalm && simulation.random.chance(1, in: 25)
        simulation.schedule(after: planner.draw(milliseconds: isSlow ? 600 : 8)) { [self, weak process] in
            guard let process, !process.isOver else { return }
            process.runOnAnotherThread(body)
            guard planner.has(.kill), purpose != .reads,
                simulation.random.chance(1, in: purpose == .uploads ? 50 : 400)
            else { return }
            let server = simulation.machine(process.id)
            simulation.schedule(after: planner.draw(milliseconds: 4)) { [self] in
                guard !simulation.isCalm, planner.mayCrash(server) else { return }
                simulation.crash(server, losesPower: simulation.random.chance(1, in: 2))
            }
        }
    }

    // MARK: Checks

    private func check(_ node: SimulatedNode) {
        let image = simulation.metadata
        if checked?.changeCount != store.changeCount || checked?.image != image.remoteLogs {
            checked = (image.remoteLogs, store.changeCount)
            logs = Self.partitions.map { CommittedLog($0, image) }
            if !simulation.isCalm { uploadCount = logs.compactMap { $0?.manifest.endIndex }.reduce(0, +) }
            if let key = committedKeys.first(where: { store.objects[$0] == nil }) {
                simulation.fail("\(key) is committed, and not in the bucket")
            }
        }
        for (partition, committed) in zip(Self.partitions, logs) where !simulation.isDamaged(node.id) {
            guard let log = node.log(of: partition), let end = committed?.manifest.endOffset else { continue }
            if log.logStartOffset > end {
                simulation.fail("b\(node.id) has evicted \(partition) beyond \(end)")
            }
            guard evictsEarly, node.leader(of: partition) != nil else { continue }
            var configuration = log.configuration
            configuration.remoteTier?.endOffset = log.highWatermark
            configuration.remoteTier?.verifiedEndOffset = log.highWatermark
            log.updateConfiguration(configuration)
        }
    }

    private var committedKeys: [String] {
        logs.compactMap { $0 }.flatMap { log in log.manifest.map(log.keys.key(of:)) }
    }

    /// Other objects stay until the committed end has passed them.
    private func isBelowEnd(_ key: String) -> Bool {
        !logs.compactMap { $0 }.contains {
            $0.keys.segment(at: key)?.endOffset ?? .zero > $0.manifest.endOffset
        }
    }

    /// The objects that belong to no other existing topic.
    private func ownKeys(_ prefix: String) -> [String] {
        let image = simulation.metadata
        let others = image.topics.all.filter { $0.name != ClusterSimulation.topic }.compactMap {
            image.remoteLogs.folders[$0.id]
        }
        return store.keys(prefix).filter { key in !others.contains { key.hasPrefix(prefix + $0) } }
    }

    /// Runs the simulation until a condition holds.
    func wait(_ what: String, until isDone: () throws -> Bool) throws {
        for _ in 0..<simulation.settleMilliseconds / 500 where simulation.failure == nil {
            if try isDone() { return }
            simulation.run(milliseconds: 100)
        }
        simulation.fail("this does not happen: \(what)")
        throw CancellationError()
    }

    func expectEnd() throws {
        let nodes = simulation.servers.compactMap(\.node)
        try wait("all records are uploaded and evicted") {
            try zip(Self.partitions, logs).allSatisfy { partition, committed in
                guard let committed, let log = nodes.compactMap({ $0.leader(of: partition) }).first?.log
                else { return false }
                let published = try BucketReader(store).manifest(of: committed.keys)
                let isOpen = log.lastStableOffset < log.logEndOffset
                return isOpen || (published?.endOffset == log.logEndOffset && log.segmentCount == 1)
            }
        }
        try wait("leftovers are deleted") {
            Set(ownKeys("segments/").filter(isBelowEnd)) == Set(committedKeys)
                && ownKeys("manifests/").count == logs.count
        }
        try epilogue(self)
    }
}

/// Reads the partitions from their beginnings again and again, while faults happen.
final class BackfillReader: SimulatedClient {
    override func start() {
        isFinished = true
        let partition = Int(random.next() % UInt64(ClusterSimulation.partitionCount))
        read(
            PartitionReader(partition, from: .zero, self) { [unowned simulation] record, offset in
                if let problem = simulation.history.noteConsumed(record, in: partition, at: offset) {
                    simulation.fail(problem)
                }
            })
    }

    private func read(_ reader: PartitionReader) {
        if isEnding { return }
        reader.fetch { [self] in
            later(5...40) { [self] in reader.isAtEnd ? start() : read(reader) }
        }
    }
}

import Base
import RecordFormat
import SimulationKit
import SystemIO

@testable import Broker
@testable import BrokerCore
@testable import BrokerIntegrity
@testable import LogStorage

/// The records that damage may have taken from a server.
enum DamageExtent: Equatable {
    /// They lie below the recovery point, so the node can know that it should have them.
    case offsets(TopicPartition, Range<Offset>)
    /// The node may have forgotten records that it has acknowledged.
    case anything
}

/// A cluster simulation in which files are damaged and disks are rolled back, beside other faults. No disk is
/// replaced. Several nodes may be damaged at once, but each record keeps an intact copy. Checks that
///
/// - the nodes never remove the last intact copy of a committed record that no client has deleted
/// - each node becomes whole by itself, and then passes all checks of `ReplicaChecker` again.
final class DamageSimulation {
    let simulation: ClusterSimulation
    private(set) var counts = (damaged: 0, rolledBack: 0)
    private var images: [Int32: [DiskImage]] = [:]
    /// The process of each damaged server that has begun a scrub since the last damage.
    private var scrubbing: [Int32: SimulatedNode] = [:]
    private var random: SeededGenerator

    private static let otherFaults: [ClusterFault] = [
        .kill, .stop, .pause, .losePower, .loseAllPower, .crashInChange, .isolate, .delay, .reset, .slowDisk,
        .compact, .moveLeader, .moveReplica, .deleteRecords, .deleteKeys, .moveLane,
    ]

    private var planner: FaultPlanner { simulation.planner }
    private var servers: [SimulatedServer] { simulation.servers }

    init(seed: UInt64, hasOtherFaults: Bool = true) throws {
        var random = SeededGenerator(seed: seed ^ 0xDA3A6E)
        var faults = Self.otherFaults.filter { _ in hasOtherFaults && random.chance(1, in: 5) }
        // Moves between lanes alone bring a producer that expects no errors.
        if faults == [.moveLane] { faults.append(.delay) }
        simulation = try ClusterSimulation(seed: seed, faults: faults)
        simulation.planner.levels = .defaults
        simulation.hasFewClients = random.chance(3, in: 4)
        simulation.settingChanges = [
            "log.segment.bytes": "4000", "log.index.interval.bytes": "600",
            "log.flush.offset.checkpoint.interval.ms": "150",
        ]
        self.random = random
    }

    /// - Returns: what was found wrong.
    func run() -> String? {
        simulation.schedule(after: 600 * FaultPlanner.millisecond) { [self] in step() }
        defer { for server in servers { server.beforeStart = nil } }
        return simulation.run(faultMilliseconds: 2200) { checkCopies() }
    }

    private func step() {
        if random.chance(1, in: 12) { checkCopies() }
        for server in servers where !server.isIntact { watchRepair(of: server) }
        if simulation.isCalm, servers.allSatisfy(\.isIntact) { return }
        simulation.schedule(after: planner.draw(milliseconds: 40)) { [self] in step() }
        guard !simulation.isCalm, let server = servers.randomElement(using: &random),
            let node = settledNode(of: server), !planner.hasBadDisk
        else { return }
        if images[server.id] == nil { return takeImage(of: server) }
        switch random.next() % 36 {
        case 0: takeImage(of: server)
        case 1: rollBack(server)
        case 2: damageAnyFile(of: server)
        default: damageSealedSegment(of: server, node)
        }
    }

    private func settledNode(of server: SimulatedServer) -> SimulatedNode? {
        guard let node = server.node, node.isServing, !node.process.isPaused, !node.lanes.isTransferring,
            !server.disk.hasLostPower, server.beforeStart == nil
        else { return nil }
        return node
    }

    // MARK: Faults

    private func takeImage(of server: SimulatedServer) {
        guard server.isIntact else { return }
        let take = { [unowned self, unowned server] in
            simulation.trace.note("b\(server.id): an image of its disk is taken")
            images[server.id, default: []].append(DiskImage(of: server.disk))
        }
        guard random.chance(1, in: 6) else { return take() }
        server.beforeStart = take
        simulation.stopInOrder(server)
    }

    private func mayForget(_ server: SimulatedServer) -> Bool {
        servers.allSatisfy { $0.isIntact && $0.beforeStart == nil } && planner.mayLoseDisk(server)
    }

    private func rollBack(_ server: SimulatedServer) {
        // Raft counts on its voters, so the others must have all that this one is about to forget.
        guard mayForget(server), Set(servers.prefix(3).map(\.node?.host?.committedOffset)).count == 1,
            let image = images[server.id]?.randomElement(using: &random)
        else { return }
        simulation.trace.note("b\(server.id): its disk is rolled back")
        simulation.crash(server, losesPower: true)
        server.replaceDisk(&random)
        image.write(to: server.disk)
        server.unrepaired.append(.anything)
        counts.rolledBack += 1
    }

    private func damageAnyFile(of server: SimulatedServer) {
        guard mayForget(server) else { return }
        server.unrepaired.append(.anything)
        let settled = checkpointedFiles(of: server)
        restart(server) { [unowned self, unowned server] in
            let files = StoredFile.all(on: server.disk)
            let kind = random.chance(1, in: 3) ? .log : StoredFile.Kind.allCases.randomElement(using: &random)
            guard let file = files.filter({ $0.kind == kind }).randomElement(using: &random) else { return }
            let before = server.disk.writtenBytes(file.path)
            damage(file, of: server)
            if file.path.hasSuffix(LogLayout.partitionMetadata), !settled.contains(file.path), let before {
                restoreByHand(file.path, before, on: server)
            }
            let hasCrashed = !files.contains { $0.path.hasSuffix("cleanshutdown") }
            guard hasCrashed, kind == .log, server.disk.isUnreadable(file.path), !settled.contains(file.path)
            else { return }
            // Recovery cannot tell where such a log ends, so it keeps the files until the disk is repaired.
            simulation.schedule(after: 1500 * FaultPlanner.millisecond) { [disk = server.disk] in
                disk.liftDamage()
            }
        }
    }

    /// Before a log's first checkpoint nothing else says which topic it belongs to, so the operator must.
    private func restoreByHand(_ path: String, _ bytes: [UInt8], on server: SimulatedServer) {
        simulation.schedule(after: 1500 * FaultPlanner.millisecond) { [self] in
            guard server.disk.isUnreadable(path) || server.disk.writtenBytes(path) ?? bytes != bytes else {
                return
            }
            server.disk.plant(path, bytes)
            if server.node != nil { simulation.crash(server, losesPower: false) }
        }
    }

    /// The segments that end below their logs' recovery points, and the topic IDs that the inventory has.
    private func checkpointedFiles(of server: SimulatedServer) -> [String] {
        let logs = (server.node?.lanes.all ?? []).flatMap(\.core.logs.all)
        let topicIDs = logs.filter { $0.checkpoints.recoveryPoint > .zero }.map {
            LogLayout.path($0.path, LogLayout.partitionMetadata)
        }
        let segments = logs.flatMap { log in
            (0..<log.segmentCount - 1).filter { log.endOffset(ofSegment: $0) < log.checkpoints.recoveryPoint }
                .map { log.segments[$0].filePath }
        }
        return segments + topicIDs
    }

    private func damageSealedSegment(of server: SimulatedServer, _ node: SimulatedNode) {
        let index = Int.random(in: simulation.checkedPartitions.indices, using: &random)
        let partition = simulation.checkedPartitions[index]
        guard let log = node.log(of: partition),
            let segment = (0..<log.segmentCount - 1).randomElement(using: &random)
        else { return }
        let (base, end) = (log.segments[segment].baseOffset, log.segments[segment + 1].baseOffset)
        // Compaction merges segments.
        let offsets = simulation.isCompacted(partition) ? Offset.zero..<Offset(.max) : base..<end
        let kind = random.chance(2, in: 3) ? .log : StoredFile.Kind.ofSegments.randomElement(using: &random)
        guard end < min(log.checkpoints.recoveryPoint, log.highWatermark),
            hasCopy(of: offsets, index, without: server),
            let file = StoredFile.all(on: server.disk, prefix: log.path + "/")
                .first(where: { $0.kind == kind && $0.baseOffset == base })
        else { return }
        if random.chance(1, in: 10) {
            restart(server) { [unowned self, unowned server] in damage(file, of: server) }
        } else {
            guard node.memoryPressure.evict(file.path, of: server.disk) else { return }
            damage(file, of: server)
        }
        server.unrepaired.append(.offsets(partition, offsets))
    }

    private func hasCopy(of offsets: Range<Offset>, _ index: Int, without server: SimulatedServer) -> Bool {
        guard let decision = simulation.decision(about: index), decision.replicas.count == 3 else {
            return false
        }
        return decision.inSync.filter { $0 != server.id }.contains { id in
            simulation.machine(id).unrepaired.allSatisfy {
                guard case .offsets(let partition, let lost) = $0 else { return false }
                return partition != simulation.checkedPartitions[index] || !lost.overlaps(offsets)
            }
        }
    }

    private func restart(_ server: SimulatedServer, meanwhile: @escaping () -> Void) {
        server.beforeStart = meanwhile
        if random.chance(1, in: 2) { return simulation.stopInOrder(server) }
        simulation.crash(server, losesPower: true)
    }

    private func damage(_ file: StoredFile, of server: SimulatedServer) {
        let versions = (images[server.id] ?? []).compactMap { $0.files[file.path] }
        guard let damage = FileDamage.allCases.randomElement(using: &random),
            let text = damage.apply(to: file, on: server.disk, versions: versions, &random)
        else { return }
        simulation.trace.note("b\(server.id) is damaged: \(text)")
        scrubbing[server.id] = nil
        counts.damaged += 1
    }

    // MARK: Checks

    private func watchRepair(of server: SimulatedServer) {
        guard let node = settledNode(of: server), let status = node.integrity?.status else { return }
        guard scrubbing[server.id] === node else {
            // Until then it is left to readers and the scrubber's own schedule to find the damage.
            guard simulation.isCalm || random.chance(1, in: 16) else { return }
            scrubbing[server.id] = node
            return node.scrubNow()
        }
        let isInSync = simulation.checkedPartitions.indices.compactMap(simulation.decision).allSatisfy {
            $0.inSync.contains(server.id) || !$0.replicas.contains(server.id)
        }
        guard !status.scrub.isRunning, status.damage.isEmpty, isInSync else { return }
        simulation.trace.note("b\(server.id) reports that it is whole")
        checkCopies()
        for file in StoredFile.all(on: server.disk) where file.kind == .log {
            guard let log = file.partition.flatMap(node.log), !log.fileWork.hasJobs,
                log.segments.all.dropLast().contains(where: { $0.baseOffset == file.baseOffset }),
                !file.batches(on: server.disk).isWhole
            else { continue }
            simulation.fail("b\(server.id): \(file.path) is still damaged after a scrub")
        }
        (server.unrepaired, scrubbing[server.id]) = ([], nil)
        simulation.checker.noteRepaired(node)
    }

    private func tailHeaders(of log: PartitionLog?) -> [RecordBatchHeader] {
        guard let tail = log?.writer.durability.tailContents?.bytes else { return [] }
        return StoredFile.batches(in: [UInt8](copying: tail.bytes)).map(\.header)
    }

    /// Reads the disks. A last copy that is removed stays gone, so this need not run after each event. It
    /// waits until all nodes serve, because the others may have records in their journals only.
    private func checkCopies() {
        guard servers.allSatisfy({ $0.node?.isServing == true }) else { return }
        var missing = Array(simulation.checker.committed.prefix(ClusterSimulation.partitionCount))
        for server in servers {
            for file in StoredFile.all(on: server.disk, prefix: "/data/\(ClusterSimulation.topic)-") {
                guard file.kind == .log || file.path.hasSuffix(".log.swap"), let partition = file.partition
                else { continue }
                let index = Int(partition.partition)
                // Records below the log start only wait for their deletion.
                let log = server.node?.log(of: partition)
                let start = log?.logStartOffset ?? .zero
                for header in file.batches(on: server.disk).headers + tailHeaders(of: log)
                where header.nextOffset > start {
                    let offsets = Int(header.baseOffset.rawValue)..<Int(header.nextOffset.rawValue)
                    for offset in offsets.clamped(to: missing[index].indices)
                    where missing[index][offset] == simulation.identity(of: header) {
                        missing[index][offset] = nil
                    }
                }
            }
        }
        for (index, records) in missing.enumerated() {
            let retained = records.dropFirst(Int(simulation.history.deletedEnd[index]))
            guard let offset = retained.firstIndex(where: { $0 != nil }) else { continue }
            simulation.fail("partition \(index): the last intact copy of record \(offset) was removed")
        }
    }
}

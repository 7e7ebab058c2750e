import Base
import RecordFormat
import SystemIO

@testable import LogStorage
@testable import Replication

/// Looks at a broker after each of its turns, and remembers what all of them had:
///
/// - a leader's high watermark does not fall, and no log ends below its own
/// - all logs have the same records below their high watermarks, for ever and without gaps
/// - a record that was acknowledged with `acks=all` is as durable as promised on every replica that the
///   controller may elect, and in the log of every later leader
/// - a key whose tombstone was committed does not stay in any log
final class ReplicaChecker {
    /// What the log of a replica holds, as of the last turn of its broker.
    private struct Mirror {
        var log: PartitionLog?
        /// Its log directory has failed.
        var isOffline = false
        var cutCount = 0
        var start: Int64 = 0
        var content = MirroredRecords(from: .zero)
        var records: [UInt64?] { content.all }
        var writtenEnd: Int64 = 0
        var syncedEnd: Int64 = 0
        /// Up to where the records have been compared.
        var comparedEnd: Int64 = 0
        var leader: LeaderReplica?
        var leaderEpoch = LeaderEpoch.none
        var leaderHighWatermark: Int64 = 0
    }

    struct Acknowledgement {
        let partition: Int
        let firstOffset: Int64
        let count: Int64
        let record: UInt64
        let leaderEpoch: Int32
    }

    private unowned let cluster: any CheckedCluster
    private let partitions: [TopicPartition]
    private var mirrors: [Int32: [Mirror]] = [:]
    /// Committed records by offset.
    private(set) var committed: [[UInt64?]]
    private(set) var acknowledged: [[Acknowledgement]]
    private var newAcknowledgements: [Acknowledgement] = []
    /// The offset of the last committed tombstone of each key, by partition.
    private var deletions: [[[UInt8]: Int]]
    private var newLeaders: Set<Int> = []
    private(set) var failure: String?

    init(_ cluster: any CheckedCluster) {
        self.cluster = cluster
        partitions = cluster.checkedPartitions
        committed = Array(repeating: [], count: partitions.count)
        deletions = Array(repeating: [:], count: partitions.count)
        wiped = Array(repeating: [], count: partitions.count)
        acknowledged = Array(repeating: [], count: partitions.count)
    }

    func fail(_ message: String) { if failure == nil { failure = message } }

    // MARK: Events

    func noteAcknowledged(_ acknowledgement: Acknowledgement) { newAcknowledgements.append(acknowledgement) }

    /// Coordinators run exactly where their partition is led.
    func note(_ change: RoleChange, at broker: SimulatedBroker) {
        let runs = broker.coordinators.contains(change.partition)
        switch change.coordinators {
        case .none: break
        case .start:
            if runs { fail("b\(broker.id): a coordinator of \(change.partition) is started twice") }
            broker.coordinators.insert(change.partition)
        case .confirm, .restart:
            if !runs { fail("b\(broker.id): no coordinator of \(change.partition) runs") }
        case .stop:
            if !runs { fail("b\(broker.id): no coordinator of \(change.partition) is there to stop") }
            broker.coordinators.remove(change.partition)
        }
        if broker.coordinators.contains(change.partition) != (change.current == .leader) {
            fail("b\(broker.id): \(change) leaves a coordinator where another leads, or none")
        }
    }

    /// The disk of a broker is empty. The controller hears of it when the broker registers again; what was
    /// acknowledged before may become known until then.
    func noteWiped(_ id: Int32) {
        mirrors[id] = nil
        unstarted.insert(id)
        for index in partitions.indices { wiped[index].insert(id) }
    }

    /// A broker has repaired its disk: all its logs are read and compared again.
    func noteRepaired(_ broker: any CheckedBroker) {
        mirrors[broker.id] = nil
        look(at: broker)
    }

    /// Brokers with an empty disk that are candidates still, by partition.
    private var wiped: [Set<Int32>]
    /// Brokers that have not run since their disk was replaced. A request that was on its way may still add
    /// them to the in-sync replicas; they cannot lead before they have registered the new disk.
    private var unstarted: Set<Int32> = []

    // MARK: Consumers

    /// Where the consumer of each partition goes on.
    private var positions: [Int: Offset] = [:]
    /// The newest leader epoch in which the consumer of each partition has read.
    private var epochs: [Int: LeaderEpoch] = [:]

    /// A consumer reads on at a broker that leads, or believes that it does. A leader refuses requests of a
    /// consumer that knows a newer epoch (KIP-320).
    func consume(_ leader: LeaderReplica) {
        guard let index = partitions.firstIndex(of: leader.partition) else { return }
        let known = max(epochs[index] ?? leader.leaderEpoch, leader.leaderEpoch)
        guard (try? leader.checkEpoch(known)) != nil else { return }
        epochs[index] = leader.leaderEpoch
        let position = positions[index] ?? .zero
        do {
            let read = try leader.read(from: position, maximumByteCount: 4000, limit: .highWatermark)
            guard let slice = read.slice else { return }
            if slice.firstOffset > position {
                fail("partition \(index): a consumer finds \(slice.firstOffset) after \(position)")
            }
            let records = try ParkedFetch.copy(slice)
            var next = 0
            while next < records.byteCount {
                let header = try RecordBatchHeader(
                    parsing: records.bytes.extracting(next..<records.byteCount))
                next += header.byteCount
                for offset in max(header.baseOffset, position).rawValue..<header.nextOffset.rawValue {
                    let known =
                        committed[index].indices.contains(Int(offset)) ? committed[index][Int(offset)] : nil
                    if let known, known != cluster.identity(of: header) {
                        fail("partition \(index): a consumer reads another record at \(offset)")
                    }
                }
            }
            positions[index] = slice.nextOffset
        } catch ReplicaError.log(_, .offsetOutOfRange(_, let start, let end)) {
            if position > end { fail("partition \(index): \(position) was read, and the log ends at \(end)") }
            positions[index] = max(position, start)
        } catch {
            fail("partition \(index): \(error)")
        }
    }

    // MARK: Checks

    func look(at broker: any CheckedBroker) {
        unstarted.remove(broker.id)
        if cluster.isDamaged(broker.id) { return }
        var own = mirrors[broker.id] ?? Array(repeating: Mirror(), count: partitions.count)
        mirrors[broker.id] = nil
        for index in partitions.indices {
            if !wiped[index].isEmpty {
                wiped[index].formIntersection(cluster.decision(about: index)?.candidates ?? [])
            }
            do {
                try look(at: broker, index, &own[index])
            } catch {
                fail("b\(broker.id), partition \(index): \(error)")
            }
        }
        mirrors[broker.id] = own
        for index in newLeaders { checkLeader(broker, index) }
        newLeaders = []
        for acknowledgement in newAcknowledgements { check(acknowledgement) }
        newAcknowledgements = []
    }

    private func look(at broker: any CheckedBroker, _ index: Int, _ mirror: inout Mirror) throws {
        let partition = partitions[index]
        guard let log = broker.log(of: partition) else {
            if broker.hasFailedDirectory || broker.replicas(with: partition).role(of: partition) == .offline {
                // The log could not be opened: it is as the last process left it.
                mirror.isOffline = true
            } else {
                mirror = Mirror()
            }
            return
        }
        mirror.isOffline = log.directory.failure != nil
        if mirror.isOffline {
            // Nothing can be read any more.
            mirror.writtenEnd = log.writtenEndOffset.rawValue
            mirror.syncedEnd = log.syncedEndOffset.rawValue
            return
        }
        let highWatermark = log.highWatermark.rawValue
        if highWatermark > log.logEndOffset.rawValue {
            fail("b\(broker.id), partition \(index): high watermark \(highWatermark) of \(log.logEndOffset)")
        }
        let leader = broker.leader(of: log.partition)
        if let leader, leader === mirror.leader, highWatermark < mirror.leaderHighWatermark {
            fail("b\(broker.id), partition \(index): high watermark \(mirror.leaderHighWatermark) fell")
        }
        if let leader, leader !== mirror.leader || leader.leaderEpoch != mirror.leaderEpoch {
            newLeaders.insert(index)
        }
        mirror.leader = leader
        mirror.leaderEpoch = leader?.leaderEpoch ?? .none
        mirror.leaderHighWatermark = highWatermark
        if log !== mirror.log || log.truncationState.count != mirror.cutCount {
            if log === mirror.log, log.logEndOffset.rawValue < mirror.comparedEnd,
                log.logEndOffset > log.logStartOffset
            {
                fail("b\(broker.id), partition \(index): cut to \(log.logEndOffset), below a high watermark")
            }
            mirror.log = log
            mirror.cutCount = log.truncationState.count
            mirror.content = MirroredRecords(from: log.logStartOffset)
            mirror.comparedEnd = log.logStartOffset.rawValue
        }
        if let problem = try mirror.content.read(log, identity(index)) { fail("b\(broker.id): \(problem)") }
        mirror.start = log.logStartOffset.rawValue
        mirror.writtenEnd = log.writtenEndOffset.rawValue
        mirror.syncedEnd = log.syncedEndOffset.rawValue
        // Records that are deleted everywhere need not have been the same.
        mirror.comparedEnd = max(mirror.comparedEnd, mirror.start)
        while mirror.comparedEnd < highWatermark {
            compare(mirror.records[Int(mirror.comparedEnd)], at: Int(mirror.comparedEnd), index, broker)
            if let key = mirror.content.tombstones[Int(mirror.comparedEnd)] {
                deletions[index][key] = max(deletions[index][key] ?? 0, Int(mirror.comparedEnd))
            }
            mirror.comparedEnd += 1
        }
    }

    /// Nil: of compacted logs the records are compared, not the batches.
    private func identity(_ index: Int) -> ((RecordBatchHeader) -> UInt64)? {
        cluster.isCompacted(partitions[index]) ? nil : { [cluster] in cluster.identity(of: $0) }
    }

    private func compare(_ record: UInt64?, at offset: Int, _ index: Int, _ broker: any CheckedBroker) {
        guard let record else { return }
        while committed[index].count <= offset { committed[index].append(nil) }
        if let known = committed[index][offset], known != record {
            fail("b\(broker.id), partition \(index): record \(record) at \(offset), committed was \(known)")
        }
        committed[index][offset] = record
    }

    private func holds(_ mirror: Mirror, _ acknowledgement: Acknowledgement, isSynced: Bool) -> Bool {
        let end = acknowledgement.firstOffset + acknowledgement.count
        if end <= mirror.start { return true }
        if mirror.isOffline { return end <= (isSynced ? mirror.syncedEnd : mirror.writtenEnd) }
        guard end <= (isSynced ? mirror.syncedEnd : mirror.writtenEnd), end <= mirror.records.count else {
            return false
        }
        let first = Int(max(acknowledgement.firstOffset, mirror.start))
        return mirror.records[first..<Int(end)].allSatisfy { $0 == nil || $0 == acknowledgement.record }
    }

    private func check(_ acknowledgement: Acknowledgement) {
        let index = acknowledgement.partition
        acknowledged[index].append(acknowledgement)
        guard let partition = cluster.decision(about: index) else {
            return fail("\(acknowledgement) is of a partition that the controller does not know")
        }
        for id in partition.candidates where !cluster.isDamaged(id) {
            if wiped[index].contains(id) || unstarted.contains(id) { continue }
            let mirror = mirrors[id]?[index] ?? Mirror()
            if !holds(mirror, acknowledgement, isSynced: partition.durability == .synced) {
                fail(
                    """
                    \(acknowledgement) is not on b\(id), which may lead: written up to \(mirror.writtenEnd), \
                    synced up to \(mirror.syncedEnd); \(partition)
                    """)
            }
        }
    }

    private func checkLeader(_ broker: any CheckedBroker, _ index: Int) {
        guard let leader = broker.leader(of: partitions[index]),
            let mirror = mirrors[broker.id]?[index]
        else { return }
        for acknowledgement in acknowledged[index]
        where acknowledgement.leaderEpoch < leader.leaderEpoch.rawValue
            && !holds(mirror, acknowledgement, isSynced: false)
        {
            fail("b\(broker.id) leads in epoch \(leader.leaderEpoch) without \(acknowledgement)")
        }
    }

    /// How many replicas that may be elected have all that was ever committed, on their disks. Nil before the
    /// partition is created.
    /// - Parameter isCounted: of the broker.
    func countCopies(of index: Int, where isCounted: (Int32) -> Bool) -> Int? {
        cluster.decision(about: index)?.candidates.count { id in
            guard isCounted(id), let mirror = mirrors[id]?[index] else { return false }
            return mirror.syncedEnd >= committed[index].count
        }
    }

    /// Whether the controller takes an empty disk for what it was.
    var awaitsWiped: Bool { wiped.contains { !$0.isEmpty } }

    /// Compaction has left the newest record of each key in every log, as a start would read it. To be asked
    /// when all replicas are in sync.
    func checkCompaction(of brokers: [any CheckedBroker]) {
        for (index, partition) in partitions.enumerated() where cluster.isCompacted(partition) {
            var newest: [[UInt8]: (offset: Int, hasValue: Bool)] = [:]
            for mirrors in mirrors.values {
                newest.merge(mirrors[index].content.newest) { $0.offset > $1.offset ? $0 : $1 }
            }
            for broker in brokers {
                guard let log = broker.log(of: partition) else { continue }
                var found = MirroredRecords(from: log.logStartOffset)
                do {
                    if let problem = try found.read(log, nil) { fail("b\(broker.id): \(problem)") }
                } catch {
                    fail("b\(broker.id): \(partition): \(error)")
                }
                let undeleted = found.newest.filter {
                    $0.value.hasValue && $0.value.offset < deletions[index][$0.key] ?? 0
                }
                if let offset = undeleted.values.map(\.offset).min() {
                    fail("b\(broker.id): \(partition) keeps record \(offset), whose key was deleted")
                }
                // A replica that keeps a deleted key is to blame, not the others that have removed it.
                for (key, last) in newest
                where last.hasValue && last.offset >= deletions[index][key] ?? 0
                    && found.all.indices.contains(last.offset) && found.all[last.offset] == nil
                {
                    fail(
                        "b\(broker.id): \(partition) has lost record \(last.offset), the newest with its key")
                }
            }
        }
    }

    /// All faults are over: every partition is led, and all replicas have the same.
    func checkEnd() {
        for index in partitions.indices {
            guard let partition = cluster.decision(about: index) else { continue }
            if Set(partition.inSync) != Set(partition.replicas) {
                fail("partition \(index) did not recover: \(partition)")
            }
            guard let leader = mirrors[partition.leader]?[index] else {
                fail("partition \(index) has no leader: \(partition)")
                continue
            }
            if leader.leaderHighWatermark != leader.records.count {
                let end = leader.records.count
                fail("partition \(index): high watermark \(leader.leaderHighWatermark), log end \(end)")
            }
            for id in partition.replicas {
                let mirror = mirrors[id]?[index] ?? Mirror()
                let first = Int(max(mirror.start, leader.start))
                let isSame =
                    mirror.records.count == leader.records.count
                    && zip(mirror.records, leader.records).dropFirst(first).allSatisfy {
                        $0 == $1 || ($0 == nil || $1 == nil) && cluster.isCompacted(partitions[index])
                    }
                if !isSame { fail("partition \(index): b\(id) and b\(partition.leader) differ") }
            }
            for acknowledgement in acknowledged[index] where !holds(leader, acknowledgement, isSynced: false)
            {
                fail("\(acknowledgement) was lost")
            }
        }
    }
}

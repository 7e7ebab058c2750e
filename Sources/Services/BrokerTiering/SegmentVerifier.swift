internal import Base
internal import BrokerCore
internal import ClusterMetadata
internal import KafkaProtocol
internal import LogStorage
internal import ObjectStore
internal import RecordFormat
internal import RemoteLog
internal import Replication
internal import Transport

/// Verifies the uploaded segments of one replica, has damaged ones repaired, and lets local retention delete
/// only records whose objects it has found intact.
///
/// | occasion | read completely | compared by name and size |
/// | --- | --- | --- |
/// | local retention is due | by the leader | by followers, so that an object is downloaded once |
/// | a scrub | what has a local copy | the rest, by the leader |
/// | a read has failed, or damage is known | that segment | |
final class SegmentVerifier {
    private typealias Faults = [RemoteSegment: ObjectStoreError]

    private let partition: TopicPartition
    private let service: TieringService
    private let core: LaneCore
    /// The log that the findings are about.
    private var subject: (keys: PartitionKeys, generation: Int32)?
    /// The segments below it were checked when their eviction was due.
    private var checkedEnd = Offset.zero
    private var damaged: Faults = [:]
    private var suspects: Set<RemoteSegment> = []
    /// Why the last round could not look at the objects.
    private var storeFailure: ObjectStoreError?
    private var waitingScrubs: [() -> Void] = []
    private var isRunning = false
    private var isAdvanceDue = false
    /// The ticks until damaged segments are tried again, and the number of such attempts.
    private var retry = (restCount: 0, count: 0)
    /// Workers read it to give up.
    private let isActive = Locked(true)

    /// An attempt may download whole segments. With the default task interval this is an hour.
    private static let longestRestCount = 720
    /// A partition whose whole history is gone must not make the status of a scrub huge.
    private static let listedCount = 16
    private static let remedy = "put the object back from a version or a copy of the bucket"

    init(_ partition: TopicPartition, _ service: TieringService) {
        self.partition = partition
        self.service = service
        core = service.core
    }

    var isCurrent: Bool { log != nil }
    private var operation: String { "verification of \(partition)" }

    private var log: PartitionLog? {
        guard isActive.withLock({ $0 }), let log = core.logs[partition], log.isTiered else { return nil }
        return log
    }

    func isDamaged(_ segment: RemoteSegment) -> Bool { damaged[segment] != nil }

    // MARK: Events

    func followMetadata() {
        if isAdvanceDue { return }
        isAdvanceDue = true
        // In a later turn, when the lane has applied the whole change.
        core.lane.schedule(afterMilliseconds: 0) { [self] in
            isAdvanceDue = false
            advance()
        }
    }

    func tick() {
        if retry.restCount > 0 { retry.restCount -= 1 }
        advance()
    }

    /// A read of the segment has failed. It is checked with the next tick.
    func suspect(_ segment: RemoteSegment) {
        if !isDamaged(segment), suspects.count < BucketSegmentCheck.fewCount { suspects.insert(segment) }
    }

    func scrub(then: @escaping () -> Void) {
        waitingScrubs.append(then)
        advance()
    }

    func end() {
        isActive.withLock { $0 = false }
        service.storage.failures.forget(operation)
        service.storage.failures.damagedSegments.withLock { $0[ObjectIdentifier(self)] = nil }
        for then in exchange(&waitingScrubs, with: []) { then() }
    }

    // MARK: Rounds

    private func advance() {
        if isRunning { return }
        let scrubs = exchange(&waitingScrubs, with: [])
        if let log, let committed = CommittedLog(partition, core.metadata), committed.manifest.phase == .live,
            !committed.manifest.isReadOnly
        {
            dropOutdatedFindings(committed)
            allowEviction(log)
            beginRound(log, committed, scrubs)
            reportFindings()
        }
        if !isRunning { for then in scrubs { then() } }
    }

    private func dropOutdatedFindings(_ committed: CommittedLog) {
        let manifest = committed.manifest
        if subject?.keys != committed.keys || subject?.generation != manifest.generation {
            (subject, checkedEnd) = ((committed.keys, manifest.generation), .zero)
        }
        damaged = damaged.filter { manifest.lists($0.key) }
        suspects = suspects.filter(manifest.lists)
        if damaged.isEmpty { retry = (0, 0) }
    }

    private func allowEviction(_ log: PartitionLog) {
        let local = damaged.keys.filter { $0.endOffset > log.logStartOffset }
        let end = local.reduce(checkedEnd) { min($0, $1.startOffset) }
        var configuration = log.configuration
        configuration.remoteTier?.verifiedEndOffset = end
        if configuration != log.configuration { log.updateConfiguration(configuration) }
        core.logs.evictSegments(of: log, core.coldReads.access)
    }

    /// The next segments whose local copies wait only for a check.
    private func dueSegments(_ log: PartitionLog, _ manifest: RemoteManifest) -> [RemoteSegment] {
        let start = max(checkedEnd, log.logStartOffset)
        // With equal limits, records leave both tiers together.
        guard start < manifest.endOffset, let limits = log.configuration.remoteTier?.localRetention,
            limits != log.configuration.retention
        else { return [] }
        let end = manifest.evictableEnd(
            from: start, tailByteCount: log.tiering.tail(core.coldReads.access).byteCount, limits,
            now: Timestamp(core.lane.timeSource.wallClockMilliseconds()))
        let next = manifest[manifest.index(containing: start)...].prefix(BucketSegmentCheck.fewCount)
        return Array(next.prefix { $0.endOffset <= end })
    }

    private func beginRound(_ log: PartitionLog, _ committed: CommittedLog, _ scrubs: [() -> Void]) {
        let (isLeader, due) = (
            core.replicas.role(of: partition) == .leader, dueSegments(log, committed.manifest)
        )
        var read = suspects.union(isLeader ? due : [])
        if !damaged.isEmpty, retry.restCount == 0 || !scrubs.isEmpty {
            read.formUnion(damaged.keys)
            retry = (min(retry.count * retry.count + 1, Self.longestRestCount), retry.count + 1)
        }
        guard !(read.isEmpty && due.isEmpty && scrubs.isEmpty && storeFailure == nil) else { return }
        let localStart = scrubs.isEmpty ? Offset(.max) : log.logStartOffset
        let scrubStart = isLeader && !scrubs.isEmpty ? .zero : localStart
        let known = Set(damaged.keys).subtracting(read)
        isRunning = true
        service.storage.run(.checks, for: core.lane) { [read, isActive] storage -> Faults in
            // The objects of another cluster are no copy that this one can rely on.
            try storage.writer.checkOwnership(committed.manifest, committed.keys)
            let scrubbed = committed.manifest.segments(overlapping: scrubStart..<Offset(.max))
            let segments = read.union(due + scrubbed).sorted { $0.startOffset < $1.startOffset }
            return try Self.faults(in: segments, committed.keys, storage.store, isActive) {
                read.contains($0) || $0.endOffset > localStart
            }
        } then: { [self, read] result in
            switch result {
            case .failure(let error):
                storeFailure = error
                finishRound(scrubs)
            case .success(let faults):
                storeFailure = nil
                suspects.subtract(read)
                damaged = damaged.filter { known.contains($0.key) }.merging(faults) { $1 }
                checkedEnd = due.last?.endOffset ?? checkedEnd
                if let log = self.log, !faults.isEmpty { allowEviction(log) }
                repair(faults.keys.sorted { $0.startOffset < $1.startOffset }[...], scrubs)
            }
        }
    }

    /// On a worker.
    /// - Throws: if the whole store fails.
    private static func faults(
        in segments: [RemoteSegment], _ keys: PartitionKeys, _ store: any ObjectStore,
        _ isActive: Locked<Bool>,
        readsRecords: (RemoteSegment) -> Bool
    ) throws(ObjectStoreError) -> Faults {
        let check = try BucketSegmentCheck(store, keys, of: segments)
        var faults: Faults = [:]
        for segment in segments {
            guard isActive.withLock({ $0 }) else { throw ObjectStoreError(.cancelled, "the replica is gone") }
            guard let fault = check.fault(in: segment, readsRecords: readsRecords(segment)) else { continue }
            // A second look tells a damaged object from an outage or a garbled answer.
            faults[segment] =
                fault.kind == .notFound
                ? fault
                : try BucketSegmentCheck(store, keys, of: [segment]).fault(in: segment, readsRecords: true)
        }
        return faults
    }

    private func repair(_ segments: ArraySlice<RemoteSegment>, _ scrubs: [() -> Void]) {
        let localStart = log?.logStartOffset ?? Offset(.max)
        let local = segments.drop { $0.endOffset <= localStart }
        guard let segment = local.first else { return finishRound(scrubs) }
        SegmentRepair(partition: partition, segment: segment, service: service, isActive: isActive).run {
            [self] isRepaired in
            if isRepaired { damaged[segment] = nil }
            repair(local.dropFirst(), scrubs)
        }
    }

    private func finishRound(_ scrubs: [() -> Void]) {
        isRunning = false
        // After a failure the next tick tries again.
        if storeFailure == nil || !waitingScrubs.isEmpty { advance() } else { reportFindings() }
        for then in scrubs { then() }
    }

    private func reportFindings() {
        guard isCurrent, let keys = subject?.keys else { return }
        let first = damaged.sorted { $0.key.startOffset < $1.key.startOffset }.prefix(Self.listedCount)
        let listed = first.map { segment, fault in
            ScrubResponse.Damage(
                topic: partition.topic, partitionIndex: partition.partition, startOffset: segment.startOffset,
                endOffset: segment.endOffset, path: "\(service.storage.store.url)/\(keys.key(of: segment))",
                reason: "\(fault)", obstacle: Self.remedy)
        }
        service.storage.failures.damagedSegments.withLock { $0[ObjectIdentifier(self)] = listed }
        var failure = storeFailure
        if failure == nil, let (segment, fault) = first.first {
            let others = damaged.count > 1 ? " and \(damaged.count - 1) more segments" : ""
            failure = ObjectStoreError(
                .damaged,
                "offsets \(segment.startOffset) to \(segment.endOffset.rawValue - 1)\(others) are "
                    + "damaged in the bucket, and not repaired: \(fault); \(Self.remedy)")
        }
        let result: Result<Void, ObjectStoreError> = failure.map { .failure($0) } ?? .success(())
        service.storage.failures.note(operation, result, now: core.monotonicTime)
    }
}

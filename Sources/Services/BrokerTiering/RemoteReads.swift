internal import Base
internal import BrokerCore
internal import LogStorage
internal import ObjectStore
internal import RecordFormat
internal import RemoteLog
internal import Replication
internal import Settings
internal import SystemIO
internal import Transport

/// Finds records below the start of a local log in the node's cache, and starts the downloads that it lacks.
/// It never waits: a reader without records is woken when any download has ended, and reads again.
final class RemoteReads {
    /// A read's partition.
    private struct Source {
        let partition: TopicPartition
        let log: CommittedLog
        /// The start of the local log.
        let end: Offset
    }

    private unowned let broker: BrokerLane
    private let core: LaneCore
    private let storage: RemoteStorage
    private let cache: RemoteCache
    /// Beyond this number of downloads nothing is read ahead: readers that wait come first.
    private let threadCount: Int
    /// One for each fetch that waits.
    private var waiters: [() -> Void] = []
    private var waiterIDs: Set<ObjectIdentifier> = []
    private var isRetryDue = false

    /// With chunks of 4 MiB and requests of 100 ms, one consumer can read 240 MiB/s.
    private static let readAheadCount = 6
    /// For readers that wait for room, for the rate limit, or after a failure.
    private static let retryMilliseconds: Int64 = 50
    private static let unusedMilliseconds: Int64 = 600_000

    init(_ broker: BrokerLane, _ storage: RemoteStorage) {
        self.broker = broker
        self.storage = storage
        core = broker.core
        cache = storage.cache
        threadCount = broker.core.settings[BrokerSettings.remoteReaderThreads]
    }

    private var now: Int64 { core.monotonicTime.wholeMilliseconds }

    func read(
        _ committed: CommittedLog, _ replica: any ReadableReplica, _ offset: Offset, _ byteCount: Int
    ) throws(ReplicaError) -> RemoteRecords? {
        let source = Source(partition: replica.partition, log: committed, end: replica.log.logStartOffset)
        let manifest = source.log.manifest
        for number in manifest.index(containing: offset)..<manifest.endIndex {
            let segment = manifest[number]
            guard let index = try value(index(of: segment, source, isReadAhead: false), of: segment, source)
            else {
                return nil
            }
            let place = index.chunkIndex(containing: offset)
            // The topic was once compacted, and the segment ends with a gap.
            if place == index.chunks.count { continue }
            let state = chunk(place, of: segment, index, source, isReadAhead: false)
            guard let chunk = try value(state, of: segment, source) else { return nil }
            readAhead(from: place + 1, inSegment: number, source)
            let (positions, nextOffset) = chunk.table.batches(from: offset, byteCount: byteCount)
            let key = DownloadKey(segment, chunk: place)
            guard isInMemory(Int64(positions.lowerBound)..<Int64(positions.upperBound), of: chunk, key) else {
                return nil
            }
            if nextOffset >= min(index.chunks[place].endOffset, source.end) {
                cache.chunks.withLock { $0.markSpent(key) }
            }
            return RemoteRecords(
                slice: LogSlice(
                    chunk.file, positions,
                    offsets: chunk.table.firstOffset(ofBatchWith: offset)..<nextOffset),
                abortedTransactions: index.abortedTransactions(from: offset, upTo: nextOffset))
        }
        if replica is FollowerReplica, manifest.endOffset < source.end { throw .notLeader(source.partition) }
        return try readAfterGap(replica.log, byteCount)
    }

    /// No uploaded record follows the offset, so the next one is the first of the local log.
    private func readAfterGap(_ log: PartitionLog, _ byteCount: Int) throws(ReplicaError) -> RemoteRecords? {
        let (start, access) = (log.logStartOffset, core.coldReads.access)
        do throws(LogError) {
            let slice = try log.read(
                from: start, maximumByteCount: byteCount, limit: .lastStableOffset, access: access
            ).slice
            let aborted = try log.abortedTransactions(
                from: start, upTo: slice?.nextOffset ?? start, access: access)
            return RemoteRecords(slice: slice, abortedTransactions: aborted)
        } catch {
            guard case .notInMemory(let read) = error else { throw .log(log.partition, error) }
            core.coldReads.load(read) { _ in }
            return nil
        }
    }

    /// While the store is unavailable a reader waits, as it does for a slow disk.
    private func value<Value>(
        _ state: DownloadCache<Value>.State, of segment: RemoteSegment, _ source: Source
    ) throws(ReplicaError)
        -> Value?
    {
        switch state {
        case .ready(let value): return value
        case .failed(let error):
            let verifier = broker.service(TieringService.self).verifiers[source.partition]
            verifier?.suspect(segment)
            if error.kind == .unavailable, verifier?.isDamaged(segment) != true { return nil }
            throw .offline(source.partition, reason: "\(error)")
        case .loading: return nil
        }
    }

    private func readAhead(from firstPlace: Int, inSegment first: Int, _ source: Source) {
        let manifest = source.log.manifest
        var remaining = Self.readAheadCount
        for number in (first..<manifest.endIndex).prefix(Self.readAheadCount) where remaining > 0 {
            let segment = manifest[number]
            if segment.startOffset >= source.end { return }
            guard case .ready(let index) = index(of: segment, source, isReadAhead: true) else {
                remaining -= 2
                continue
            }
            for place in index.chunks.indices.dropFirst(number == first ? firstPlace : 0).prefix(remaining) {
                _ = chunk(place, of: segment, index, source, isReadAhead: true)
                remaining -= 1
            }
        }
    }

    // MARK: Downloads

    private func index(of segment: RemoteSegment, _ source: Source, isReadAhead: Bool)
        -> DownloadCache<SegmentIndex>.State
    {
        let (key, keys) = (DownloadKey(segment), source.log.keys)
        let state = find(key, in: cache.indexes, byteCount: segment.indexByteCount, source, isReadAhead) {
            var index = try $0.reader.index(of: segment, keys)
            index.producers = []
            return index
        }
        // An index is used so often that its recent use protects it.
        if case .ready = state { cache.indexes.withLock { $0.markSpent(key) } }
        return state
    }

    private func chunk(
        _ place: Int, of segment: RemoteSegment, _ index: SegmentIndex, _ source: Source, isReadAhead: Bool
    ) -> DownloadCache<RemoteCache.Chunk>.State {
        let (chunk, keys, logs, nodeID) = (index.chunks[place], source.log.keys, core.logs.store, core.nodeID)
        let key = DownloadKey(segment, chunk: place)
        return find(key, in: cache.chunks, byteCount: Int64(chunk.byteCount), source, isReadAhead) {
            storage in
            let batches = try storage.reader.read(chunk, of: segment, keys, pool: storage.cache.buffers)
            let table = try storage.reader.table(of: batches, chunk, of: segment, keys)
            return RemoteCache.Chunk(
                file: try storage.cache.makeFile(batches, logs, nodeID: nodeID), table: table, origin: chunk)
        }
    }

    /// Looks a key up, and starts its download if the limits allow that.
    private func find<Value>(
        _ key: DownloadKey, in table: Locked<DownloadCache<Value>>, byteCount: Int64, _ source: Source,
        _ isReadAhead: Bool, _ download: @escaping @Sendable (RemoteStorage) throws -> Value
    ) -> DownloadCache<Value>.State {
        let isThrottled = cache.throttle.pause(now: core.monotonicTime) != nil
        var admitted: [Value]?
        let known = table.withLock { table -> DownloadCache<Value>.State? in
            if let state = table.use(key, now: now) { return state }
            if isThrottled || (isReadAhead && table.loadingCount >= threadCount) { return nil }
            admitted = table.admit(key, byteCount: byteCount, isReadAhead: isReadAhead, now: now)
            return nil
        }
        if admitted == nil { return known ?? .loading }
        let evicted = Locked(admitted.take())
        cache.throttle.record(Int(byteCount), now: core.monotonicTime)
        storage.run(.reads, for: core.lane) { storage -> Value in
            // Here, because closing a file frees its blocks.
            evicted.withLock { $0 = nil }
            return try download(storage)
        } then: { [self] result in
            table.withLock { $0.finish(key, result, now: now) }
            // Only chunks need room on a disk, so an index that arrives does not show that reads work again.
            let operation = (key.isChunk ? "read of " : "read of an index of ") + "\(source.partition)"
            storage.failures.note(operation, result, now: core.monotonicTime)
            wakeAllLanes()
        }
        return .loading
    }

    /// Whether the lane can send a range without the disk. If not, starts loading and verifying it.
    private func isInMemory(_ range: Range<Int64>, of chunk: RemoteCache.Chunk, _ key: DownloadKey) -> Bool {
        // The pages of a running load are not verified yet.
        if chunk.file.isCached(range) { return chunk.paging.withLock { $0 != .wait } }
        let paging = chunk.paging.withLock { paging in
            defer { paging = paging == .block ? .load : .wait }
            return paging
        }
        if paging == .block { core.metrics.noteBlockingRead() }
        guard paging == .load else { return paging == .block }
        storage.run(.reads, for: core.lane) { storage -> Bool in
            guard chunk.isIntact(storage.cache.buffers) else {
                throw ObjectStoreError(.damaged, "a file of the download cache is damaged")
            }
            return try chunk.file.isCached(range) || chunk.file.loadIntoCache(range)
        } then: { [self] result in
            switch result {
            case .success(let isLoaded): chunk.paging.withLock { $0 = isLoaded ? .load : .block }
            case .failure(let error):
                _ = cache.chunks.withLock { $0.discard(key) }
                core.logger.log(.warn, "cached download discarded", [LogField("reason", error)])
            }
            wakeAllLanes()
        }
        return false
    }

    /// Gives the disk space of chunks back that no consumer has read for a long time.
    func trimCache() {
        guard cache.chunks.withLock({ $0.byteCount > 0 && $0.loadingCount == 0 }) else { return }
        let limit = now - Self.unusedMilliseconds
        storage.run(.reads, for: core.lane, { $0.cache.removeUnused(since: limit) }, then: { _ in })
    }

    // MARK: Waiting

    func wait(_ reader: AnyObject, _ wake: @escaping () -> Void) {
        if waiterIDs.insert(ObjectIdentifier(reader)).inserted { waiters.append(wake) }
        if isRetryDue { return }
        isRetryDue = true
        core.lane.schedule(afterMilliseconds: Self.retryMilliseconds) { [self] in
            isRetryDue = false
            wakeReaders()
        }
    }

    private func wakeAllLanes() {
        for lane in broker.siblings.all {
            lane.perform { $0.service(TieringService.self).reads.wakeReaders() }
        }
    }

    private func wakeReaders() {
        waiterIDs = []
        for wake in exchange(&waiters, with: []) { wake() }
    }

    /// Drops the readers that wait, which hold their lanes.
    func end() { (waiters, waiterIDs) = ([], []) }
}

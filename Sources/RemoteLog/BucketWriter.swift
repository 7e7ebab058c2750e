public import LogStorage
public import ObjectStore
public import RecordFormat
internal import SystemIO

/// Writes and deletes the objects of tiered storage. Every call waits for the store, may be repeated, and
/// does no harm if a deposed leader makes it.
public struct BucketWriter: Sendable {
    private let store: any ObjectStore

    public init(_ store: any ObjectStore) { self.store = store }

    /// Verifies a local segment, and uploads its batches from `start` on. They count only once the result is
    /// committed.
    /// - Parameter pace: see `ObjectStore.put`.
    public func upload(
        _ source: ClosedSegment, from start: Offset, to keys: PartitionKeys, leaderEpoch: LeaderEpoch,
        nonce: UInt64, chunkByteCount: Int, pace: (Int) -> Bool
    ) throws(ObjectStoreError) -> RemoteSegment {
        let index: SegmentIndex
        do {
            index = try SegmentIndex(of: source, from: start, nonce: nonce, chunkByteCount: chunkByteCount)
        } catch {
            throw ObjectStoreError(.unreadableSource, "\(error)")
        }
        let (bytes, largest) = (index.encoded(), index.chunks.map(\.largestTimestamp).max() ?? Timestamp.none)
        var segment = RemoteSegment(start..<source.offsets.upperBound, leaderEpoch: leaderEpoch, nonce: nonce)
        segment.newestMilliseconds = largest > Timestamp.none ? largest.rawValue : source.createdMilliseconds
        segment.byteCount = index.byteCount
        segment.indexByteCount = Int64(bytes.count)
        segment.lastEpoch = source.lastEpoch
        let positions = (source.byteCount - index.byteCount)..<source.byteCount
        try store.put(keys.key(of: segment), [.file(source.file, positions), .bytes(bytes)], pace: pace)
        return segment
    }

    // MARK: Descriptions

    /// Copies a committed manifest to the bucket, unless a later one is in it.
    public func publish(_ manifest: RemoteManifest, _ keys: PartitionKeys) throws(ObjectStoreError) {
        let key = keys.manifestPrefix + versionName(manifest.generation, manifest.revision)
        try replace(try checkOwnership(manifest, keys), with: manifest, at: key)
    }

    /// - Returns: the keys of the partition's manifests.
    /// - Throws: `refused` if another cluster has restored the partition.
    @discardableResult
    public func checkOwnership(_ manifest: RemoteManifest, _ keys: PartitionKeys) throws(ObjectStoreError)
        -> [String]
    {
        guard let known = try ownManifests(manifest, keys) else {
            throw ObjectStoreError(
                .refused,
                "another cluster has restored \(keys.segmentPrefix) in \(store.url) and owns it now; "
                    + "delete the topic here, or switch its tiering off, which leaves those objects alone")
        }
        return known
    }

    /// Stores the topics that a cluster has at an offset of its metadata log.
    public func publish(_ description: ClusterDescription, at offset: Offset) throws(ObjectStoreError) {
        let prefix = ArchiveKeys(archive: description.archive).topicsPrefix
        try replace(
            try store.versions(in: prefix), with: description, at: prefix + versionName(0, offset.rawValue))
    }

    /// Stores the offsets that the leader of a partition of `__consumer_offsets` has at an offset of its log.
    public func publish(
        _ offsets: GroupOffsets, archive: String, partition: Int32, epoch: LeaderEpoch, at offset: Offset
    ) throws(ObjectStoreError) {
        let prefix = ArchiveKeys(archive: archive).groupsPrefix + "\(partition)/"
        let key = prefix + versionName(epoch.rawValue, offset.rawValue)
        try replace(try store.versions(in: prefix), with: offsets, at: key)
    }

    private func replace(_ known: [String], with value: some BucketFormat, at key: String)
        throws(ObjectStoreError)
    {
        if known.allSatisfy({ $0 < key }) { try store.put(key, value.encoded()) }
        for old in known where old < key { try store.delete(old) }
    }

    /// The keys of a partition's manifests; nil if one is of a later generation.
    private func ownManifests(_ manifest: RemoteManifest, _ keys: PartitionKeys) throws(ObjectStoreError)
        -> [String]?
    {
        let known = try store.versions(in: keys.manifestPrefix)
        let foreign = keys.manifestPrefix + versionName(Int64(manifest.generation) + 1, 0)
        return known.allSatisfy { $0 < foreign } ? known : nil
    }

    // MARK: Deleting

    /// Deletes the objects that `sweep` takes for garbage.
    public func run(_ sweep: Sweep, _ keys: PartitionKeys) throws(ObjectStoreError) {
        // Also finds out whether the objects are still this cluster's.
        try publish(sweep.manifest, keys)
        try deleteSegments(keys, below: sweep.endOffset, where: sweep.isGarbage)
    }

    /// Deletes all objects of a partition whose topic is deleted or no longer tiered.
    /// - Returns: false, with nothing deleted, if they are not this cluster's.
    public func purge(_ manifest: RemoteManifest, _ keys: PartitionKeys) throws(ObjectStoreError) -> Bool {
        guard manifest.phase == .live, let known = try ownManifests(manifest, keys) else { return false }
        for key in known { try store.delete(key) }
        try deleteSegments(keys, below: Offset(.max)) { _ in true }
        return true
    }

    private func deleteSegments(
        _ keys: PartitionKeys, below end: Offset, where isGarbage: (RemoteSegment) -> Bool
    ) throws(ObjectStoreError) {
        var continuation: String?
        repeat {
            let page = try store.list(prefix: keys.segmentPrefix, continuation: continuation)
            for object in page.objects {
                guard let segment = keys.segment(at: object.key) else { continue }
                if segment.startOffset >= end { return }
                if isGarbage(segment) { try store.delete(object.key) }
            }
            continuation = page.continuation
        } while continuation != nil
    }
}

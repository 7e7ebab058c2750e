internal import Base
public import LogStorage
public import ObjectStore
public import RecordFormat
internal import SystemIO

/// Writes and deletes the objects of tiered storage. Every call waits for the store, may be repeated, and
/// does no harm if a deposed leader makes it.
public struct BucketWriter: Sendable {
    private let store: any ObjectStore

    public init(_ store: any ObjectStore) { self.store = store }

    private var reader: BucketReader { BucketReader(store) }

    /// Verifies a local segment, and uploads its batches from `start` on. They count only once the result is
    /// committed.
    /// - Parameter pace: see `ObjectStore.put`.
    public func upload(
        _ source: ClosedSegment, from start: Offset, to keys: PartitionKeys, leaderEpoch: LeaderEpoch,
        nonce: UInt64, chunkByteCount: Int, pace: (Int) -> Bool
    ) throws(ObjectStoreError) -> RemoteSegment {
        let offsets = start..<source.offsets.upperBound
        let (index, batches) = try SegmentIndex.make(
            of: [source], offsets, nonce: nonce, chunkByteCount: chunkByteCount)
        let bytes = index.encoded()
        var segment = RemoteSegment(offsets, leaderEpoch: leaderEpoch, nonce: nonce)
        segment.newestMilliseconds = index.newestMilliseconds ?? source.createdMilliseconds
        segment.byteCount = index.byteCount
        segment.indexByteCount = Int64(bytes.count)
        segment.lastEpoch = source.lastEpoch
        try store.put(keys.key(of: segment), batches + [.bytes(bytes)], pace: pace)
        return segment
    }

    /// Writes a damaged object again from verified local segments. Its key and batches stay the same, so any
    /// replica may do it, and nothing has to be committed.
    /// - Throws: `damaged` if the local records are not those of the object.
    public func repair(
        _ segment: RemoteSegment, from sources: [ClosedSegment], _ keys: PartitionKeys, chunkByteCount: Int,
        pace: (Int) -> Bool
    ) throws(ObjectStoreError) {
        let key = keys.key(of: segment)
        var (index, batches) = try SegmentIndex.make(
            of: sources, segment.startOffset..<segment.endOffset, nonce: segment.nonce,
            chunkByteCount: chunkByteCount)
        guard index.byteCount == segment.byteCount,
            index.newestMilliseconds ?? segment.newestMilliseconds == segment.newestMilliseconds
        else { throw ObjectStoreError(.damaged, "this replica does not have all batches of \(key)") }
        // The log may have forgotten producers that the old index still has.
        if let old = try? reader.index(of: segment, keys), old.chunks == index.chunks { index = old }
        batches.append(.bytes(index.encoded()))
        try store.put(key, batches, pace: pace)
    }

    // MARK: Manifests

    /// Copies a committed manifest to the bucket, unless an intact copy is in it.
    /// - Throws: `refused` if the bucket is ahead of the manifest.
    public func publish(_ manifest: RemoteManifest, _ keys: PartitionKeys) throws(ObjectStoreError) {
        try publish(manifest, keys, over: try checkOwnership(manifest, keys))
    }

    private func publish(_ manifest: RemoteManifest, _ keys: PartitionKeys, over known: [String])
        throws(ObjectStoreError)
    {
        if try isBucketAhead(of: manifest, keys, known) {
            throw ObjectStoreError(
                .refused,
                "the bucket has a newer state of \(keys.segmentPrefix) than this cluster's metadata, "
                    + "as after a start from an older disk, so nothing is uploaded or deleted; "
                    + reclaimAdvice)
        }
        try replace(known, with: manifest, at: keys.key(ofManifest: manifest))
    }

    /// Stores the result of `RemoteManifest.ending(at:)`, which only an operator may ask for.
    public func publishShortened(_ manifest: RemoteManifest, _ keys: PartitionKeys) throws(ObjectStoreError) {
        try store.put(keys.key(ofManifest: manifest), manifest.encoded())
    }

    /// - Returns: the keys of the partition's manifests.
    /// - Throws: `refused` if another cluster has restored the partition.
    @discardableResult
    public func checkOwnership(_ manifest: RemoteManifest, _ keys: PartitionKeys) throws(ObjectStoreError)
        -> [String]
    {
        let known = try store.versions(in: keys.manifestPrefix)
        let foreign = keys.manifestPrefix + versionName(Int64(manifest.generation) + 1, 0)
        guard known.allSatisfy({ $0 < foreign }) else {
            throw ObjectStoreError(
                .refused,
                "another cluster has restored \(keys.segmentPrefix) in \(store.url) and owns it now; "
                    + reclaimAdvice)
        }
        return known
    }

    private var reclaimAdvice: String { "'dmq restore \(store.url) --reclaim' continues from the bucket" }

    /// Whether the bucket has a state that did not lead to this manifest. Revisions alone cannot tell,
    /// because older metadata count through the same numbers again.
    private func isBucketAhead(of manifest: RemoteManifest, _ keys: PartitionKeys, _ known: [String])
        throws(ObjectStoreError) -> Bool
    {
        if let newest = known.last {
            if newest > keys.key(ofManifest: manifest) { return true }
            if let stored: RemoteManifest = try reader.valueIfIntact(at: newest) {
                return stored.generation == manifest.generation && !manifest.continues(stored)
            }
        }
        return try BucketSegmentCheck(store, keys).isAhead(of: manifest)
    }

    // MARK: Descriptions

    /// Stores the topics that a cluster has at an offset of its metadata log.
    /// - Parameter folders: all that the metadata name, including those of deleted topics.
    /// - Throws: `refused` if the stored description is newer. Only it names the later topics.
    public func publish(_ description: ClusterDescription, at offset: Offset, folders: Set<String>)
        throws(ObjectStoreError)
    {
        let prefix = ArchiveKeys(archive: description.archive).topicsPrefix
        let (known, key) = (try store.versions(in: prefix), prefix + versionName(0, offset.rawValue))
        if let newest = known.last, let stored: ClusterDescription = try reader.valueIfIntact(at: newest) {
            if stored.topics == description.topics, newest >= key { return }
            if try !unknownTopics(stored, folders).isEmpty || newest > key {
                throw ObjectStoreError(
                    .refused,
                    "the bucket describes newer topics than this cluster's metadata; 'dmq restore "
                        + "\(store.url) --reclaim --archive \(stored.archive)' continues from the bucket")
            }
        }
        try replace(known, with: description, at: key)
    }

    private func unknownTopics(_ stored: ClusterDescription, _ folders: Set<String>)
        throws(ObjectStoreError) -> [String]
    {
        var names: [String] = []
        for topic in stored.topics {
            // A restored topic has the folder of another ID, and is also in the archive that it came from.
            guard let folder = topic.folder, !folders.contains(folder), folder.hasPrefix("\(topic.id)") else {
                continue
            }
            let prefix = PartitionKeys(folder: folder, partition: 0).topicManifestPrefix
            if try !store.listAll(prefix: prefix).isEmpty { names.append(topic.name) }
        }
        return names
    }

    /// Finds the stored group offsets in partitions of which the bucket has a newer state than the metadata.
    /// They refer to records that the cluster does not know, so its own offsets must not replace them.
    /// - Parameters:
    ///   - number: of the partition of `__consumer_offsets`.
    ///   - folders: all that the metadata name.
    ///   - committed: what the metadata say about a partition; nil if it is not tiered.
    public func newerOffsets(
        archive: String, partition number: Int32, folders: Set<String>,
        committed: (TopicPartition) -> (RemoteManifest, PartitionKeys)?
    ) throws(ObjectStoreError) -> [TopicPartition: [GroupOffset]] {
        let names = ArchiveKeys(archive: archive)
        let stored: [GroupOffsets] = try reader.newest(inEach: [names.groupsPrefix + "\(number)/"]) { _ in }
        if stored.isEmpty { return [:] }
        let described: [ClusterDescription] = try reader.newest(inEach: [names.topicsPrefix]) { _ in }
        var unknown: [String] = []
        for description in described { unknown += try unknownTopics(description, folders) }
        var newer = Dictionary(grouping: stored.flatMap(\.all), by: \.topicPartition)
        let places = newer.keys.sorted { ($0.topic, $0.partition) < ($1.topic, $1.partition) }
        for place in places where !unknown.contains(place.topic) {
            if let (manifest, keys) = committed(place), !manifest.isReadOnly,
                try isBucketAhead(of: manifest, keys, store.versions(in: keys.manifestPrefix))
            {
                continue
            }
            newer[place] = nil
        }
        return newer
    }

    /// Stores the offsets that the leader of a partition of `__consumer_offsets` has at an offset of its log.
    public func publish(
        _ offsets: GroupOffsets, archive: String, partition: Int32, epoch: LeaderEpoch, at offset: Offset
    ) throws(ObjectStoreError) {
        let prefix = ArchiveKeys(archive: archive).groupsPrefix + "\(partition)/"
        let key = prefix + versionName(epoch.rawValue, offset.rawValue)
        try replace(try store.versions(in: prefix), with: offsets, at: key)
    }

    /// Stores the records of `_schemas`, unless the bucket has them all. They replace only a copy that they
    /// continue. Otherwise they begin a new generation, because that copy may be the last of some schemas.
    public func publish(_ copy: SchemaCopy, archive: String) throws(ObjectStoreError) {
        let prefix = ArchiveKeys(archive: archive).schemasPrefix
        let known = try store.versions(in: prefix)
        var generation = known.last.map(majorVersion) ?? 0
        var key: String { prefix + versionName(generation, copy.log.endOffset) }
        if let newest = known.last {
            do throws(ObjectStoreError) {
                let stored: SchemaCopy = try reader.value(at: newest)
                if stored.log.continues(copy.log) { return }
                if !copy.log.continues(stored.log) { generation = generation.addingSaturated(1) }
            } catch {
                guard error.kind == .damaged else { throw error }
                if newest > key { generation = generation.addingSaturated(1) }
            }
        }
        try replace(known.filter { majorVersion(of: $0) == generation }, with: copy, at: key)
    }

    /// Shows that the cluster of an archive runs.
    public func publish(_ heartbeat: ClusterHeartbeat, archive: String) throws(ObjectStoreError) {
        try store.put(ArchiveKeys(archive: archive).heartbeat, heartbeat.encoded())
    }

    /// Stores a token that the cluster has committed.
    public func publish(_ token: OwnerToken, archive: String) throws(ObjectStoreError) {
        try store.put(ArchiveKeys(archive: archive).ownerToken, token.encoded())
    }

    /// Leaves an archive to the copy of its cluster that runs, which only an operator may ask for.
    public func removeOwnerToken(archive: String) throws(ObjectStoreError) {
        try store.delete(ArchiveKeys(archive: archive).ownerToken)
    }

    /// Earlier versions go only when this one is known to be intact. A later version stays as it is.
    private func replace(_ known: [String], with value: some BucketFormat, at key: String)
        throws(ObjectStoreError)
    {
        guard known.allSatisfy({ $0 <= key }) else { return }
        let bytes = value.encoded()
        if known.last != key || (try? store.get(key, maximumByteCount: bytes.count)) != bytes {
            try store.put(key, bytes)
        }
        for old in known where old < key { try store.delete(old) }
    }

    // MARK: Deleting

    /// Deletes the objects that `sweep` takes for garbage, unless they may be the only copy of records.
    public func run(_ sweep: Sweep, _ keys: PartitionKeys) throws(ObjectStoreError) {
        let manifest = sweep.manifest
        let known = try checkOwnership(manifest, keys)
        // The periodic sweep finds these objects, if this leader has published again meanwhile.
        if sweep.isUnpublished, try isBucketAhead(of: manifest, keys, known) { return }
        var newest = manifest
        // The leader may have published again during the grace period.
        if let key = known.last, key > keys.key(ofManifest: manifest) {
            newest = try reader.manifest(of: keys) ?? manifest
        } else if !sweep.isUnpublished {
            try publish(manifest, keys, over: known)
        }
        for object in try store.segments(keys, below: sweep.endOffset)
        where sweep.isGarbage(object) && !newest.lists(object) {
            let committed = manifest.segments(overlapping: object.startOffset..<object.endOffset)
            let check = try BucketSegmentCheck(store, keys, of: committed)
            if committed.allSatisfy({ check.fault(in: $0, readsRecords: true) == nil }) {
                try store.delete(keys.key(of: object))
            }
        }
    }

    /// Deletes all objects of a partition whose topic is deleted or no longer tiered.
    /// - Returns: false, with nothing deleted, if they are not this cluster's, or newer than its metadata.
    public func purge(_ manifest: RemoteManifest, _ keys: PartitionKeys) throws(ObjectStoreError) -> Bool {
        guard manifest.phase == .live, !manifest.isReadOnly else { return false }
        let known = try store.versions(in: keys.manifestPrefix)
        if try isBucketAhead(of: manifest, keys, known) { return false }
        for key in known { try store.delete(key) }
        for object in try store.segments(keys) { try store.delete(keys.key(of: object)) }
        return true
    }
}

public import ObjectStore
internal import RecordFormat
internal import SystemIO

/// Compares the segments of a partition in the bucket with its manifest. Every call waits for the store.
public struct BucketSegmentCheck: Sendable {
    private let store: any ObjectStore
    private let keys: PartitionKeys
    /// The size of each listed object, by its key.
    public private(set) var sizes: [String: Int64] = [:]

    /// Up to this number of segments, a request for each is cheaper than the listing of a long history.
    public static let fewCount = 8

    /// Lists the objects. An error says nothing about them.
    /// - Parameter segments: those that will be checked; nil for all.
    public init(_ store: any ObjectStore, _ keys: PartitionKeys, of segments: [RemoteSegment]? = nil)
        throws(ObjectStoreError)
    {
        self.store = store
        self.keys = keys
        let few: [String]? = segments.flatMap { $0.count <= Self.fewCount ? $0.map(keys.key(of:)) : nil }
        for prefix in few ?? [keys.segmentPrefix] {
            for object in try store.listAll(prefix: prefix) { sizes[object.key] = object.byteCount }
        }
    }

    /// Nil if the object is whole.
    /// - Parameter readsRecords: false accepts every object of the right size.
    public func fault(in segment: RemoteSegment, readsRecords: Bool) -> ObjectStoreError? {
        let (key, reader) = (keys.key(of: segment), BucketReader(store))
        guard let size = sizes[key] else { return ObjectStoreError(.notFound, "\(key) is missing") }
        if size == segment.objectByteCount, !readsRecords { return nil }
        do throws(ObjectStoreError) {
            // A repair can change the size, so the index decides.
            let chunks = try reader.index(of: segment, keys).chunks
            if readsRecords { try reader.verify(chunks, of: segment, keys) }
            return nil
        } catch {
            guard error.kind == .damaged, size != segment.objectByteCount else { return error }
            return ObjectStoreError(
                .damaged, "\(key) has \(size) bytes instead of \(segment.objectByteCount)")
        }
    }

    /// Whether the objects prove that a later manifest was committed: an upload begins at a committed end.
    public func isAhead(of manifest: RemoteManifest) -> Bool {
        sizes.keys.contains { keys.segment(at: $0)?.startOffset ?? .zero > manifest.endOffset }
    }
}

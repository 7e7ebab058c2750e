internal import ClusterTools
internal import ObjectStore
import RecordFormat
internal import RemoteLog

/// The manifest of a partition that is about to be restored, compared with the objects in the bucket.
struct RestoreSource {
    let manifest: RemoteManifest
    /// The segments that are missing or cut, one sentence for each.
    private(set) var faults: [String] = []
    /// Why the end of the partition is in doubt, as in a copy of a bucket that is still under way. New
    /// records would get the offsets of those that are late.
    private(set) var doubt: String?
    private let keys: PartitionKeys
    /// The end of the last segment that is present.
    private var intactEnd = Offset.zero

    /// Nil if the partition has uploaded nothing.
    init?(_ topic: String, _ keys: PartitionKeys, _ bucket: TieredBucket) throws {
        guard let listed = try bucket.manifest(of: keys) else { return nil }
        let check = try BucketSegmentCheck(bucket.store, keys)
        // A running owner may have uploaded and deleted segments meanwhile.
        manifest = try bucket.manifest(of: keys) ?? listed
        self.keys = keys
        let place = TopicPartition(topic: topic, partition: keys.partition)
        for segment in manifest {
            guard listed.lists(segment), let fault = check.fault(in: segment, readsRecords: false) else {
                // A full bucket loses deleted segments before it gets the manifest without them.
                if intactEnd == .zero, !faults.isEmpty {
                    faults.append(
                        "if these records had been deleted, run dmq topic trim \(topic):\(keys.partition) "
                            + "--before-offset \(segment.startOffset)")
                }
                (intactEnd, doubt) = (segment.endOffset, nil)
                continue
            }
            guard fault.kind == .notFound || fault.kind == .damaged else { throw fault }
            faults.append(
                "\(place), offsets \(segment.startOffset) to \(segment.endOffset.rawValue - 1): \(fault)")
            doubt = doubt ?? faults.last
        }
        if doubt == nil, check.isAhead(of: manifest) {
            doubt = "\(place) has segments after offset \(manifest.endOffset), where its manifest ends"
        }
    }

    /// Stores a manifest that ends before the missing newest segments, if there are any.
    func dropMissingEnd(_ bucket: TieredBucket) throws {
        guard intactEnd < manifest.last?.endOffset ?? .zero, let shorter = manifest.ending(at: intactEnd)
        else { return }
        try BucketWriter(bucket.store).publishShortened(shorter, keys)
    }
}

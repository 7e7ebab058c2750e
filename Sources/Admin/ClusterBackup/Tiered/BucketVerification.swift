import Base
internal import ObjectStore
import RecordFormat
internal import RemoteLog
import SystemIO

/// Verifies that a bucket has all that a restore and its consumers need. It needs no cluster and writes
/// nothing, and a cluster may use the bucket meanwhile.
public struct BucketVerification {
    public private(set) var partitions: [TieredPartition] = []
    public private(set) var segmentCount = 0
    public private(set) var faultCount = 0
    /// Nil unless the archive has an intact copy of `_schemas`.
    public private(set) var schemaRecordCount: Int?
    /// Segments in no manifest: uploads under way, and leftovers that the leader will delete.
    public private(set) var unlistedCount = 0
    /// Folders of topics that the archive does not have. Its cluster never deletes those of others.
    public private(set) var otherFolders: [String] = []

    private let bucket: TieredBucket
    private let readsRecords: Bool
    private let observer: CopyObserver

    /// Segments that are read at a time.
    private static let threadCount = 8

    /// - Parameters:
    ///   - readsRecords: false compares only names and sizes.
    ///   - observer: gets a warning for each fault.
    /// - Throws: if the store fails, which says nothing about its objects.
    public init(
        _ bucket: TieredBucket, archive name: String?, topics: [String], readsRecords: Bool,
        _ observer: CopyObserver
    ) throws {
        self.bucket = bucket
        self.readsRecords = readsRecords
        self.observer = observer
        let archive = try bucket.archive(named: name, topics: topics, warn: observer.warn)
        do { _ = try bucket.reader.groupOffsets(archive: archive.archive) } catch {
            try report(error, in: "groups")
        }
        do throws(ObjectStoreError) {
            schemaRecordCount = try StoredSchemas(of: archive, bucket, warn: observer.warn)?.log.records.count
        } catch {
            try report(error, in: "schemas")
        }
        var logs: [(place: TopicPartition, keys: PartitionKeys, manifest: RemoteManifest)] = []
        for topic in archive.topics {
            for keys in topic.partitionKeys {
                let place = TopicPartition(topic: topic.name, partition: keys.partition)
                do throws(ObjectStoreError) {
                    logs.append((place, keys, try bucket.manifest(of: keys) ?? RemoteManifest()))
                } catch {
                    try report(error, in: "\(place)")
                }
            }
        }
        partitions = logs.map { TieredPartition($0.place, $0.manifest) }
        segmentCount = logs.reduce(0) { $0 + $1.manifest.count }
        var progress = CopyProgress(records: Int64(segmentCount), observer)
        for log in logs { try verify(log.place, log.keys, log.manifest, &progress) }
        if topics.isEmpty {
            let keys = try bucket.store.listAll(prefix: "manifests/").map(\.key)
            let folders: [String] = keys.map { $0.split(separator: "/").dropFirst().prefix(1).joined() }
            otherFolders = NameSet(folders).subtracting(archive.topics.compactMap(\.folder)).sorted()
        }
    }

    private mutating func report(_ error: ObjectStoreError, in subject: String) throws {
        guard error.kind == .damaged || error.kind == .notFound else { throw error }
        faultCount += 1
        observer.warn("\(subject): \(error)")
    }

    private mutating func verify(
        _ place: TopicPartition, _ keys: PartitionKeys, _ manifest: RemoteManifest,
        _ progress: inout CopyProgress
    ) throws {
        let check = try BucketSegmentCheck(bucket.store, keys)
        let faults = Locked<[RemoteSegment: ObjectStoreError]>([:])
        var present: [RemoteSegment] = []
        for segment in manifest {
            let fault = check.fault(in: segment, readsRecords: false)
            if fault == nil { present.append(segment) } else { faults.withLock { $0[segment] = fault } }
        }
        unlistedCount += check.sizes.count - manifest.count { check.sizes[keys.key(of: $0)] != nil }
        for first in stride(from: 0, to: present.count, by: Self.threadCount) where readsRecords {
            let some = Array(present[first...].prefix(Self.threadCount))
            WorkerThreads.forEach(some.count, threads: some.count, name: "verify") { index in
                let fault = check.fault(in: some[index], readsRecords: true)
                faults.withLock { $0[some[index]] = fault }
            }
            for segment in some {
                if let fault = faults.withLock({ $0[segment] }), fault.kind == .unavailable { throw fault }
                progress.add(records: 1, bytes: Int(segment.byteCount))
            }
        }
        let found = faults.withLock { $0 }.sorted { $0.key.startOffset < $1.key.startOffset }
        if found.isEmpty { return }
        // Retention may have deleted segments since the manifest was read.
        let start = try bucket.reader.manifest(of: keys)?.startOffset ?? .zero
        for (segment, fault) in found where segment.endOffset > start {
            try report(
                fault, in: "\(place), offsets \(segment.startOffset) to \(segment.endOffset.rawValue - 1)")
        }
    }
}

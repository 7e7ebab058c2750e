internal import Base
internal import ClusterMetadata
internal import LogStorage
internal import RecordFormat
internal import SystemIO

/// Limits on the old snapshots and metadata log that are kept. The two newest snapshots are always kept.
public struct MetadataRetention: Sendable {
    /// `metadata.max.retention.bytes`: the maximum size of log and snapshots together; -1 for no limit.
    public var byteCount: Int64
    /// `metadata.max.retention.ms`: the maximum age of a snapshot; -1 for no limit.
    public var milliseconds: Int64

    public init(byteCount: Int64 = 0, milliseconds: Int64 = 0) {
        self.byteCount = byteCount
        self.milliseconds = milliseconds
    }
}

/// The job of writing one snapshot. Writing takes about a second for 100,000 partitions, so it must not run
/// on an event loop. `Controller.beginMaintenance` creates the job, another thread calls `write`, and
/// `Controller.finish` completes the job.
public final class SnapshotJob: @unchecked Sendable {
    // @unchecked: the job is handed from thread to thread, and only one uses it at a time.

    /// The minimum number of snapshots kept, with the log between them, so that no metadata are lost if the
    /// newest snapshot is damaged.
    private static let keptCount = 2

    let id: MetadataSnapshotID
    private let metadata: LoadedMetadata
    private let voters: [KRaftVoter]?
    private let now: Timestamp
    private let files: SnapshotFiles
    private let retention: MetadataRetention
    /// The size of the metadata log when the job was created.
    let logByteCount: Int64
    /// Set by `write`: the error, or the offset before which the log may be deleted (nil: delete nothing).
    private(set) var result: Result<Offset?, IOError>?
    /// Set by `write` if a snapshot that was to be kept is damaged. Nothing is deleted then.
    private(set) var damage: String?

    init(
        _ id: MetadataSnapshotID, _ metadata: LoadedMetadata, voters: [KRaftVoter]?,
        now: Timestamp, files: SnapshotFiles, retention: MetadataRetention, logByteCount: Int64
    ) {
        self.id = id
        self.metadata = metadata
        self.voters = voters
        self.now = now
        self.files = files
        self.retention = retention
        self.logByteCount = logByteCount
    }

    /// Writes and syncs the snapshot, then deletes old snapshots beyond the retention limits.
    public func write() {
        do throws(IOError) {
            try writeFile()
            result = .success(try removeOld())
        } catch {
            result = .failure(error)
        }
    }

    /// Writes and syncs the snapshot, and deletes nothing.
    func writeFile() throws(IOError) {
        try files.write(
            metadata.image, voters: voters, elections: metadata.elections, id,
            lastTimestamp: metadata.lastTimestamp, now: now)
    }

    private func removeOld() throws(IOError) -> Offset? {
        let all = try files.list()
        guard all.count >= Self.keptCount else { return nil }
        var byteCount = logByteCount
        var kept = 0
        for id in all {
            guard let attributes = try files.attributes(of: id) else { continue }
            byteCount += attributes.byteCount
            let isWithinSize = retention.byteCount < 0 || byteCount <= retention.byteCount
            let age = now.rawValue.subtractingSaturated(attributes.modifiedMilliseconds)
            let isYoung = retention.milliseconds < 0 || age <= retention.milliseconds
            guard kept < Self.keptCount || isWithinSize && isYoung else { break }
            kept += 1
        }
        guard kept >= Self.keptCount else { return nil }
        // The two newest snapshots, and the one at which the log will start, replace what is deleted.
        for index in Set([0, 1, kept - 1]).sorted() where damage == nil {
            damage = try files.damage(of: all[index], readsDisk: true)
        }
        if damage != nil { return nil }
        try files.remove(Array(all.dropFirst(kept)))
        return all[kept - 1].endOffset
    }
}

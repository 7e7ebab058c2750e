internal import Base
internal import ClusterMetadata
internal import LogStorage
internal import RecordFormat
internal import SystemIO

/// How much of the metadata's past is kept, beside what two snapshots need.
public struct MetadataRetention: Sendable {
    /// `metadata.max.retention.bytes`, of the log and its snapshots; -1: without limit.
    public var byteCount: Int64
    /// `metadata.max.retention.ms`, of a snapshot; -1: without limit.
    public var milliseconds: Int64

    public init(byteCount: Int64 = 0, milliseconds: Int64 = 0) {
        self.byteCount = byteCount
        self.milliseconds = milliseconds
    }
}

/// A snapshot on its way to the disk. That takes a second for 100,000 partitions, which no lane waits for:
/// `Controller.beginMaintenance` makes it, whatever thread writes it, and `Controller.finish` takes it over.
public final class SnapshotJob: @unchecked Sendable {
    // @unchecked: belongs to whoever does the next step.

    /// Two are always there: the log still holds what lies between them, so that one that turns out damaged
    /// loses nothing.
    private static let keptCount = 2

    let id: MetadataSnapshotID
    private let image: MetadataImage
    private let voters: [KRaftVoter]?
    private let lastTimestamp: Timestamp
    private let now: Timestamp
    private let files: SnapshotFiles
    private let retention: MetadataRetention
    /// Of the log, when the job was made.
    let logByteCount: Int64
    /// Where the log may start once the snapshot is there, nil: as before. Set by `write`.
    private(set) var result: Result<Offset?, IOError>?

    init(
        _ id: MetadataSnapshotID, _ image: MetadataImage, voters: [KRaftVoter]?, lastTimestamp: Timestamp,
        now: Timestamp, files: SnapshotFiles, retention: MetadataRetention, logByteCount: Int64
    ) {
        self.id = id
        self.image = image
        self.voters = voters
        self.lastTimestamp = lastTimestamp
        self.now = now
        self.files = files
        self.retention = retention
        self.logByteCount = logByteCount
    }

    /// Writes the snapshot, durably, and removes those that are not needed any more.
    public func write() {
        do throws(IOError) {
            try files.write(image, voters: voters, id, lastTimestamp: lastTimestamp, now: now)
            result = .success(try removeOld())
        } catch {
            result = .failure(error)
        }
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
        try files.remove(Array(all.dropFirst(kept)))
        return all[kept - 1].endOffset
    }
}

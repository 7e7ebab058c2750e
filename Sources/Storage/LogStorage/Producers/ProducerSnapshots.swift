internal import Base
internal import RecordFormat
internal import SystemIO

/// Tracks which producer snapshots of a log can be relied on, and which can be removed.
struct ProducerSnapshots {
    /// Offset of the newest producer snapshot on disk, so that an unchanged state is not written twice.
    private(set) var newestOffset: Offset?
    /// The offsets of outdated producer snapshots, which are removed once a checkpoint relies on a newer one.
    private var superseded: [Offset] = []

    init(newestOffset: Offset?) { self.newestOffset = newestOffset }

    /// Records the snapshot from which the producer state was rebuilt.
    mutating func noteLoaded(_ offset: Offset?) { newestOffset = offset }
    /// Has the next checkpoint write a snapshot, because the newest one is damaged or about to be removed.
    mutating func forgetNewest() { newestOffset = nil }

    /// Encodes the state of a log that ends at `offset`. Nil if that has a snapshot.
    func draft(of producers: ProducerStates, at offset: Offset, in place: LogPlace, suffix: String = "")
        -> SnapshotDraft?
    {
        guard newestOffset != offset else { return nil }
        invariant(
            producers.mapEndOffset <= offset,
            "the producer state ends at \(producers.mapEndOffset), the log at \(offset)")
        return SnapshotDraft(of: producers, at: offset, in: place, suffix: suffix)
    }

    /// Records that a producer snapshot was written at `offset`. Marks the previous snapshot for removal, so
    /// that snapshots do not pile up. A snapshot at a segment's base offset is kept, because truncations need
    /// it.
    mutating func noteWritten(at offset: Offset, _ segments: SegmentList) {
        if let old = newestOffset, old < offset, let index = segments.floorIndex(old),
            segments[index].baseOffset != old
        {
            superseded.append(old)
        }
        newestOffset = offset
    }

    /// Stops relying on the producer snapshots above `offset`, which are about to be removed.
    mutating func forget(above offset: Offset) {
        superseded.removeAll { $0 > offset }
        if let newest = newestOffset, newest > offset { newestOffset = nil }
    }

    /// Records that a checkpoint's snapshot has got its name. A roll may have written a newer one meanwhile.
    mutating func noteInstalled(at offset: Offset, _ segments: SegmentList) {
        if newestOffset ?? Offset(-1) < offset { return noteWritten(at: offset, segments) }
        if let index = segments.floorIndex(offset), segments[index].baseOffset == offset { return }
        if newestOffset != offset { superseded.append(offset) }
    }

    mutating func takeSuperseded() -> [Offset] { exchange(&superseded, with: []) }
    /// Takes back snapshots whose removal has failed.
    mutating func keepSuperseded(_ offsets: [Offset]) { superseded += offsets }
}

/// An encoded producer snapshot, which any thread can write.
struct SnapshotDraft {
    let offset: Offset
    private let path: String
    private let bytes: [UInt8]
    private let fileSystem: any FileSystem

    init(of producers: ProducerStates, at offset: Offset, in place: LogPlace, suffix: String) {
        self.offset = offset
        path = place.filePath(.producerSnapshot, offset) + suffix
        bytes = ProducerSnapshotFile.encode(producers)
        fileSystem = place.fileSystem
    }

    func write(sync: Bool) throws(IOError) {
        let file = try fileSystem.open(path, .createOrOpen)
        // ext4 starts writing a truncated file when it is closed, even a new one.
        if try file.byteCount() > 0 { try file.truncate(to: 0) }
        try file.write([BufferSlice(IOBuffer(copying: bytes))], at: 0)
        if sync { try file.sync(.data) }
    }

    /// Gives the temporary file its final name.
    func install(in place: LogPlace) throws(IOError) {
        try fileSystem.rename(path, to: place.filePath(.producerSnapshot, offset))
    }

    /// Removes the temporary file. If that fails, the next recovery removes it.
    func discard() { try? SegmentSwap.removeIfPresent(path, fileSystem) }
}

extension LogPlace {
    /// The largest snapshot file that is read, so that a damaged size cannot cause a huge allocation. Larger
    /// than a snapshot with the maximum number of producers.
    private static let maximumSnapshotByteCount = 256 << 20

    /// The offsets of the log's producer snapshots, in no order.
    func snapshotOffsets() throws(IOError) -> [Offset] {
        try fileSystem.contents(ofDirectory: path).compactMap { LogLayout.parse(fileName: $0.name) }
            .filter { $0.kind == .producerSnapshot && $0.suffix == nil }.map(\.baseOffset)
    }

    /// Reads a producer snapshot; nil if it is missing or damaged.
    func readSnapshot(at offset: Offset) throws(IOError) -> [ProducerEntry]? {
        let file = try SmallFile(
            filePath(.producerSnapshot, offset), maximumByteCount: Self.maximumSnapshotByteCount, fileSystem)
        guard let bytes = file.bytes else { return nil }
        return try? ProducerSnapshotFile.decode(bytes.span.bytes)
    }

    /// The same, but removes a damaged snapshot; the state is then derived from the batches.
    func loadSnapshot(at offset: Offset) throws(IOError) -> [ProducerEntry]? {
        if let entries = try readSnapshot(at: offset) { return entries }
        let path = filePath(.producerSnapshot, offset)
        directory.logger.log(
            .warn, "producer snapshot unusable, rebuilt from the log", [LogField("path", path)])
        try SegmentSwap.removeIfPresent(path, fileSystem)
        return nil
    }

    /// Durably removes the producer snapshots above `offset`.
    func removeSnapshots(above offset: Offset) throws(IOError) {
        let names = try openDirectory()
        // Sync the removal: these offsets will be reused, so a crash must not bring the old snapshots back.
        if try removeSnapshots(where: { $0 > offset }) { try names.sync() }
    }

    /// Removes producer snapshots without a sync, and returns whether there were any.
    @discardableResult
    func removeSnapshots(where isChosen: (Offset) -> Bool) throws(IOError) -> Bool {
        let chosen = try fileSystem.contents(ofDirectory: path).map(\.name).filter {
            guard let name = LogLayout.parse(fileName: $0) else { return false }
            return name.kind == .producerSnapshot && isChosen(name.baseOffset)
        }
        for name in chosen { try SegmentSwap.removeIfPresent(LogLayout.path(path, name), fileSystem) }
        return !chosen.isEmpty
    }
}

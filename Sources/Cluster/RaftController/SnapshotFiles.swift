internal import Base
internal import ClusterMetadata
internal import LogStorage
internal import RecordFormat
internal import SystemIO

/// The snapshot files in the metadata log's directory. ClusterMetadata/MetadataSnapshot.swift has the format.
struct SnapshotFiles {
    /// The file name suffix of an incomplete snapshot. Such files are deleted when the log is opened.
    static let partSuffix = ".part"
    /// Kafka gives an expired snapshot this suffix, and removes it a minute later if it still runs then.
    private static let expiredSuffix = ".checkpoint.deleted"

    let directory: LogDirectory
    let path: String

    private var fileSystem: any FileSystem { directory.fileSystem }

    /// The IDs of all complete snapshots, newest first.
    func list() throws(IOError) -> [MetadataSnapshotID] {
        try fileSystem.contents(ofDirectory: path).filter { $0.kind == .regular }
            .compactMap { MetadataSnapshotID(fileName: $0.name) }.sorted(by: >)
    }

    /// The file attributes of a snapshot; nil if it does not exist.
    func attributes(of id: MetadataSnapshotID) throws(IOError) -> FileAttributes? {
        try fileSystem.attributes(of: LogLayout.path(path, id.fileName))
    }

    /// Deletes the incomplete and the expired snapshot files that an earlier process left behind. The
    /// recovery of the log does the same for the files of segments.
    func removeLeftovers() throws(IOError) {
        for entry in try fileSystem.contents(ofDirectory: path)
        where entry.kind == .regular
            && [Self.partSuffix, Self.expiredSuffix].contains(where: entry.name.hasSuffix)
        {
            try fileSystem.remove(LogLayout.path(path, entry.name))
        }
    }

    /// Writes a snapshot to a temporary file, syncs it, renames it and syncs the directory. So it is durable
    /// on return, and an error or crash never leaves a partial snapshot under the final name.
    func write(
        _ image: MetadataImage, voters: [KRaftVoter]?, elections: ElectionHistory = ElectionHistory(),
        _ id: MetadataSnapshotID, lastTimestamp: Timestamp,
        now: Timestamp
    ) throws(IOError) {
        let target = LogLayout.path(path, id.fileName)
        let part = target + Self.partSuffix
        let names = try fileSystem.openDirectory(path)
        let file = try fileSystem.open(part, .createOrOpen)
        try Self.fill(
            file, image, voters: voters, elections: elections, id, lastTimestamp: lastTimestamp, now: now)
        try fileSystem.rename(part, to: target)
        try names.sync()
    }

    /// Overwrites `file` with a snapshot of `image`, and syncs it.
    static func fill(
        _ file: any File, _ image: MetadataImage, voters: [KRaftVoter]?,
        elections: ElectionHistory = ElectionHistory(), _ id: MetadataSnapshotID,
        lastTimestamp: Timestamp, now: Timestamp
    ) throws(IOError) {
        try file.truncate(to: 0)
        var position: Int64 = 0
        try MetadataSnapshotWriter.write(
            image, voters: voters, elections: elections, id, lastTimestamp: lastTimestamp, now: now
        ) {
            (batch) throws(IOError) in
            try file.write([BufferSlice(IOBuffer(copying: batch))], at: position)
            position += Int64(batch.count)
        }
        try file.sync(.full)
    }

    /// Verifies a snapshot without building its image, and returns what is wrong with it; nil if nothing is.
    /// - Parameter readsDisk: drops the file from the page cache first.
    func damage(of id: MetadataSnapshotID, readsDisk: Bool = false) throws(IOError) -> String? {
        do {
            let file = try fileSystem.open(LogLayout.path(path, id.fileName), .read)
            var batches = BatchFile(file: file, endPosition: try file.byteCount())
            if readsDisk { file.advise(.dontNeed, 0..<batches.endPosition) }
            var last: RecordBatchHeader?
            var hasFooter = false
            while let (buffer, header) = try batches.nextVerified() {
                if let last,
                    last.nextOffset != header.baseOffset
                        || last.partitionLeaderEpoch != header.partitionLeaderEpoch
                {
                    return "\(id.fileName): a batch header before position \(batches.position) is damaged"
                }
                last = header
                guard batches.position == batches.endPosition, header.attributes.isControl else { continue }
                try MetadataBatch.forEach(
                    in: buffer.bytes(0..<header.byteCount), header: header, decompressor: Decompressor()
                ) { entry, _ in hasFooter = entry == .control(.snapshotFooter) }
            }
            return hasFooter ? nil : "\(id.fileName): \(MetadataSnapshotError.missingFooter)"
        } catch {
            if let cause = error as? IOError, !cause.meansDamage { throw cause }
            return "\(id.fileName): \(error)"
        }
    }

    /// Reads a complete snapshot into memory.
    func read(_ id: MetadataSnapshotID) throws(SnapshotFileError) -> LoadedMetadata {
        try read(id, named: id.fileName)
    }

    private func read(
        _ id: MetadataSnapshotID, named name: String
    ) throws(SnapshotFileError) -> LoadedMetadata {
        try Self.read(id, at: LogLayout.path(path, name), fileSystem)
    }

    /// Reads a file in the format of a snapshot.
    static func read(
        _ id: MetadataSnapshotID, at path: String, _ fileSystem: any FileSystem
    ) throws(SnapshotFileError) -> LoadedMetadata {
        do {
            let file = try fileSystem.open(path, .read)
            var reader = MetadataSnapshotReader()
            var batches = BatchFile(file: file, endPosition: try file.byteCount())
            while let (buffer, header) = try batches.next() {
                try reader.readBatch(buffer.bytes(0..<header.byteCount), header: header)
            }
            let (voters, elections) = (reader.voters, reader.elections)
            let (image, timestamp) = try reader.finish()
            var loaded = LoadedMetadata(
                image: image, endOffset: id.endOffset, lastTimestamp: timestamp, voters: voters, snapshot: id)
            if elections.endOffset == id.endOffset { loaded.elections = elections }
            for broker in image.brokers.sorted where broker.isFenced {
                loaded.fenceTimes[broker.id] = timestamp
            }
            return loaded
        } catch let error as IOError {
            throw .io(error)
        } catch let error as MetadataSnapshotError {
            throw .malformed(error)
        } catch let error as MetadataBatchError {
            throw .malformed(.batch(error))
        } catch {
            invariantFailed("an error of an unknown kind: \(error)")
        }
    }

    // MARK: Snapshots fetched from the leader

    /// Writes a chunk of a fetched snapshot to its temporary file. A chunk at position 0 truncates the file.
    func writePart(_ id: MetadataSnapshotID, _ bytes: [UInt8], at position: Int64) throws(IOError) {
        let file = try fileSystem.open(partPath(id), .createOrOpen)
        if position == 0 { try file.truncate(to: 0) }
        if bytes.isEmpty { return }
        try file.write([BufferSlice(IOBuffer(copying: bytes))], at: position)
    }

    /// Validates a fully fetched snapshot, syncs it, renames it to its final name and syncs the directory.
    func completeParts(_ id: MetadataSnapshotID) throws(SnapshotFileError) -> LoadedMetadata {
        let loaded = try read(id, named: id.fileName + Self.partSuffix)
        do {
            let names = try fileSystem.openDirectory(path)
            try fileSystem.open(partPath(id), .readWrite).sync(.full)
            try fileSystem.rename(partPath(id), to: LogLayout.path(path, id.fileName))
            try names.sync()
        } catch {
            throw .io(error)
        }
        return loaded
    }

    private func partPath(_ id: MetadataSnapshotID) -> String {
        LogLayout.path(path, id.fileName + Self.partSuffix)
    }

    /// Reads a chunk of a snapshot for FetchSnapshot, and the file's total size. Returns nil if the snapshot
    /// does not exist or `position` is outside it.
    func readPart(
        _ id: MetadataSnapshotID, at position: Int64, maximumByteCount: Int
    ) throws(IOError) -> (bytes: [UInt8], size: Int64)? {
        guard try list().contains(id) else { return nil }
        let file = try fileSystem.open(LogLayout.path(path, id.fileName), .read)
        let size = try file.byteCount()
        guard position >= 0, position < size else { return nil }
        let room = IOBuffer(byteCount: Int(min(Int64(maximumByteCount), size - position)))
        let count = try file.read(into: room, 0..<room.byteCount, at: position)
        return ([UInt8](copying: room.bytes(0..<count)), size)
    }

    /// Removes snapshots, durably.
    func remove(_ ids: [MetadataSnapshotID]) throws(IOError) {
        guard !ids.isEmpty else { return }
        let names = try fileSystem.openDirectory(path)
        for id in ids { try fileSystem.remove(LogLayout.path(path, id.fileName)) }
        try names.sync()
    }
}

/// Why a snapshot could not be read.
enum SnapshotFileError: Error, CustomStringConvertible {
    case io(IOError)
    case malformed(MetadataSnapshotError)

    var description: String {
        switch self {
        case .io(let error): "\(error)"
        case .malformed(let error): "\(error)"
        }
    }
}

/// Reads the record batches of a file in sequence, reusing one buffer.
struct BatchFile {
    let endPosition: Int64
    private(set) var position: Int64
    private var window: BatchWindow<FileBatchSource>

    init(file: any File, from position: Int64 = 0, endPosition: Int64) {
        self.position = position
        self.endPosition = endPosition
        window = BatchWindow(FileBatchSource(file), upTo: endPosition, buffer: IOBuffer(byteCount: 64 << 10))
    }

    /// As `next`, and checks the batch's checksum.
    mutating func nextVerified() throws -> (IOBuffer, RecordBatchHeader)? {
        guard let (buffer, header) = try next() else { return nil }
        do { try RecordBatch.validate(buffer.bytes(0..<header.byteCount), header: header) } catch {
            throw MetadataBatchError.batch(error)
        }
        return (buffer, header)
    }

    /// Reads the next batch into the start of the buffer, which the next call overwrites. Nil at the end.
    mutating func next() throws -> (IOBuffer, RecordBatchHeader)? {
        guard position < endPosition else { return nil }
        let left = Int(min(endPosition - position, Int64(MetadataBatch.maximumByteCount)))
        let header = try window.readBatch(at: position, available: left)
            .mapError(MetadataBatchError.batch).get()
        position += Int64(header.byteCount)
        return (window.buffer, header)
    }
}

internal import Base
internal import RecordFormat
public import SystemIO

/// The frames of a journal file, for recovery and `dmq-dump-log`. JournalFormat.swift has the format.
public struct JournalContents: Sendable {
    /// A frame with a correct checksum.
    public struct Frame: Sendable {
        /// Where the frame begins in the file.
        public let position: Int
        public let sequence: UInt64
        public let firstLiveSequence: UInt64
        /// The size without padding.
        public let byteCount: Int
    }

    /// All valid frames by ascending sequence, including retired ones that are not overwritten yet.
    public private(set) var frames: [Frame] = []
    /// Set if frames that were completely written are missing, so that acknowledged records may be lost. A
    /// torn last frame is no damage: it was never acknowledged.
    public private(set) var damage: String?
    private let path: String
    private let buffer: IOBuffer

    /// The largest file that is read; far above `JournalOptions.maximumByteCount`.
    public static let maximumByteCount: Int64 = 1 << 30

    /// Reads a whole journal.
    /// - Throws: if the file cannot be read, or has a version that this release does not know.
    public init(reading file: any File) throws(LogError) {
        let bytes: BufferSlice
        do throws(IOError) {
            let byteCount = try file.byteCount()
            guard byteCount <= Self.maximumByteCount else { throw IOError(.read, file.path, .fileTooLarge) }
            let buffer = IOBuffer(byteCount: Int(byteCount))
            bytes = BufferSlice(buffer, 0..<(try file.read(into: buffer, 0..<buffer.byteCount, at: 0)))
        } catch {
            throw LogError(reading: error)
        }
        try self.init(bytes.buffer, byteCount: bytes.byteCount, path: file.path)
    }

    init(_ buffer: IOBuffer, byteCount: Int, path: String) throws(LogError) {
        self.buffer = buffer
        self.path = path
        let block = JournalFormat.blockByteCount
        guard byteCount >= 2 * block else { return }
        // The second block always begins a frame, so it can stand in for a damaged header.
        let firstSalt = frame(at: block, end: byteCount).map { _ in number(at: block + 8) }
        guard let salt = try headerSalt() ?? firstSalt else {
            let starts = stride(from: block, to: byteCount - 3, by: block)
            if starts.contains(where: { buffer.bigEndianUInt32(at: $0) == JournalFormat.frameMagic }) {
                damage = "the header is damaged"
            }
            return
        }
        var position = block
        while position + block <= byteCount {
            let found = number(at: position + 8) == salt ? frame(at: position, end: byteCount) : nil
            if let found { frames.append(found) }
            position += JournalFormat.padded(found?.byteCount ?? block)
        }
        frames.sort { $0.sequence < $1.sequence }
        damage = findGap()
    }

    /// The frames that recovery replays, oldest first.
    public var liveFrames: ArraySlice<Frame> {
        guard let first = frames.last?.firstLiveSequence else { return [] }
        return frames.drop { $0.sequence < first }
    }

    /// The live entries of each log that no revocation has voided, oldest first.
    /// - Parameter onDamage: is told of each frame that is skipped because its bytes are no entries.
    public func replayedEntries(onDamage: (LogError) -> Void = { _ in }) -> [[JournalEntry]] {
        // Not the dictionary's order, so that a simulation replays exactly.
        var indexes: [TopicPartition: Int] = [:]
        var logs: [[JournalEntry]] = []
        for frame in liveFrames {
            do {
                for entry in try entries(of: frame) {
                    let index = indexes[entry.partition] ?? logs.count
                    if index == logs.count {
                        indexes[entry.partition] = index
                        logs.append([])
                    }
                    if entry.kind == .revocation { logs[index] = [] } else { logs[index].append(entry) }
                }
            } catch {
                onDamage(error)
            }
        }
        return logs.filter { !$0.isEmpty }
    }

    /// The entries of a frame, in their order.
    /// - Throws: `corrupt` if the frame's bytes are no entries.
    public func entries(of frame: Frame) throws(LogError) -> [JournalEntry] {
        var entries: [JournalEntry] = []
        var position = frame.position + JournalFormat.frameHeaderByteCount
        let end = frame.position + frame.byteCount
        while position < end {
            guard let entry = try? entry(in: position..<end) else {
                throw .corrupt(path: path, position: Int64(position), reason: "not an entry of a journal")
            }
            entries.append(entry)
            position = entry.batches.range.upperBound
        }
        return entries
    }

    private func number(at position: Int) -> UInt64 {
        UInt64(buffer.bigEndianUInt32(at: position)) << 32 | UInt64(buffer.bigEndianUInt32(at: position + 4))
    }

    private func hasChecksum(at position: Int, byteCount: Int) -> Bool {
        let checked = position + JournalFormat.checkedStart..<position + byteCount
        return buffer.bigEndianUInt32(at: position + 4) == CRC32C.checksum(buffer.bytes(checked))
    }

    private func headerSalt() throws(LogError) -> UInt64? {
        guard buffer.bigEndianUInt32(at: 0) == JournalFormat.fileMagic,
            hasChecksum(at: 0, byteCount: JournalFormat.fileHeaderByteCount)
        else { return nil }
        let version = buffer.bigEndianUInt32(at: 8)
        guard version == JournalFormat.version else {
            throw .corrupt(
                path: path, position: 8,
                reason: "journal version \(version) is not known; start the release that wrote it")
        }
        return number(at: 12)
    }

    private func frame(at position: Int, end: Int) -> Frame? {
        guard buffer.bigEndianUInt32(at: position) == JournalFormat.frameMagic else { return nil }
        let byteCount = Int(buffer.bigEndianUInt32(at: position + 32))
        guard byteCount >= JournalFormat.frameHeaderByteCount, byteCount <= end - position,
            hasChecksum(at: position, byteCount: byteCount)
        else { return nil }
        return Frame(
            position: position, sequence: number(at: position + 16),
            firstLiveSequence: number(at: position + 24), byteCount: byteCount)
    }

    /// A frame is written only after the previous one is durable, so each live frame before the last must be
    /// there.
    private func findGap() -> String? {
        guard var expected = frames.last?.firstLiveSequence else { return nil }
        for frame in liveFrames {
            guard frame.sequence == expected else { return "frame \(expected) is damaged or missing" }
            expected &+= 1
        }
        return nil
    }

    private func entry(in range: Range<Int>) throws(ByteReaderError) -> JournalEntry? {
        var reader = ByteReader(buffer.bytes(range))
        let kind = JournalEntry.Kind(rawValue: try reader.read())
        let partition: Int32 = try reader.read()
        let topicID = TopicID(UniqueID(high: try reader.read(), low: try reader.read()))
        let baseOffset: Int64 = try reader.read()
        let position: UInt32 = try reader.read()
        let endOffset: Int64 = try reader.read()
        let byteCount = Int(try reader.read(UInt32.self))
        let nameByteCount = Int(try reader.read(UInt8.self))
        let name = String(decoding: [UInt8](copying: try reader.readBytes(nameByteCount)), as: UTF8.self)
        let start = range.lowerBound + reader.position
        try reader.skip(byteCount)
        // The name becomes part of a path.
        guard let kind, partition >= 0, baseOffset >= 0, endOffset >= baseOffset, LogLayout.isValidTopic(name)
        else { return nil }
        return JournalEntry(
            kind: kind, partition: TopicPartition(topic: name, partition: partition), topicID: topicID,
            segmentBaseOffset: Offset(baseOffset), position: Int64(position), endOffset: Offset(endOffset),
            batches: BufferSlice(buffer, start..<start + byteCount))
    }
}

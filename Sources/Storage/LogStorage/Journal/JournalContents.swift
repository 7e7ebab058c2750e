internal import Base
internal import RecordFormat
public import SystemIO

/// The frames of a journal file, for recovery and `dmq-dump-log`. JournalFormat.swift has the format.
public struct JournalContents {
    /// A frame with a correct checksum.
    public struct Frame: Sendable {
        /// Where the frame begins in the file.
        public let position: Int
        public let sequence: UInt64
        public let firstLiveSequence: UInt64
        /// The frames up to this one were durable when its write began.
        public let durableSequence: UInt64
        /// The size without padding.
        public let byteCount: Int
        fileprivate let headerByteCount: Int
    }

    /// All valid frames by ascending sequence, including retired ones that are not overwritten yet.
    public private(set) var frames: [Frame] = []
    /// Set if frames that were durable are missing, so that acknowledged records may be lost.
    public private(set) var damage: String?
    /// The first frame that is missing although a later one is there, because the two were written side by
    /// side. Neither was acknowledged.
    private(set) var tornSequence: UInt64?
    /// Nil if neither the header nor the first frame is intact.
    private(set) var salt: UInt64?
    /// Where the blocks are that begin like a frame of this journal, and fail their checksum.
    private var invalidPositions: [Int] = []
    private let window: JournalWindow

    /// Finds the frames of a journal.
    /// - Parameter keepsBytes: reads the whole file into memory, so that a running broker cannot change the
    ///   frames later. The ranges of entries' batches are then their positions in the file.
    /// - Throws: if the file cannot be read, or has a version that this release does not know.
    public init(reading file: any File, keepsBytes: Bool = true) throws(LogError) {
        window = try JournalWindow(file, isWhole: keepsBytes)
        let block = JournalFormat.blockByteCount
        if window.byteCount >= 28, case let size = try window.word(at: 20), try window.word(at: 24) == ~size,
            window.byteCount < size
        {
            damage = "it has \(window.byteCount) of \(size) bytes"
        }
        guard window.byteCount >= 2 * block else { return }
        salt = try headerSalt()
        // The second block always begins a frame, so it can stand in for a damaged header.
        if salt == nil, try frame(at: block) != nil { salt = try window.number(at: block + 8) }
        var position = block
        while position + block <= window.byteCount {
            if salt == nil, try headerByteCount(at: position) != nil { damage = "the header is damaged" }
            let found = try window.number(at: position + 8) == salt ? frame(at: position) : nil
            if let found { frames.append(found) }
            if found == nil, let salt, (try window.number(at: position + 8) ^ salt).nonzeroBitCount <= 8 {
                invalidPositions.append(position)
            }
            position += JournalFormat.padded(found?.byteCount ?? block)
        }
        // The file may have been cut within a block.
        if position + JournalFormat.frameHeaderByteCount <= window.byteCount,
            try window.number(at: position + 8) == salt
        {
            invalidPositions.append(position)
        }
        frames.sort { $0.sequence < $1.sequence }
        findGaps()
    }

    /// Reads the journal at `path`, or the one to which that file links. A journal that does not match its
    /// link counts as damaged.
    public init(at path: String, _ fileSystem: any FileSystem, keepsBytes: Bool = true) throws(LogError) {
        let (file, link): (any File, JournalLink?)
        do throws(IOError) {
            switch try JournalLink.read(path, fileSystem) {
            case .journal: link = nil
            case .link(let found): link = found
            case .damagedLink: throw IOError(.read, path, .inputOutput)
            }
            file = try fileSystem.open(link?.journalPath ?? path, .read)
        } catch {
            throw .io(error)
        }
        try self.init(reading: file, keepsBytes: keepsBytes)
        guard let link else { return }
        expectDurable(through: link.mark.durableSequence)
        damage =
            JournalLink.mismatch(of: self, at: file.path, salt: link.salt)
            ?? link.mark.lack(of: self, at: file.path) ?? damage
    }

    /// The sequence of the newest frame; 0 if there is none.
    var lastSequence: UInt64 { frames.last?.sequence ?? 0 }

    var firstLiveSequence: UInt64 { frames.last?.firstLiveSequence ?? 0 }

    /// Takes a missing frame up to `sequence` for damage, although it may look like a torn write.
    mutating func expectDurable(through sequence: UInt64) {
        guard let torn = tornSequence, torn <= sequence else { return }
        (damage, tornSequence) = (damage ?? "frame \(torn) is damaged or missing", nil)
    }

    /// The frames that recovery replays, oldest first.
    public var liveFrames: ArraySlice<Frame> {
        guard let first = frames.last?.firstLiveSequence else { return [] }
        return frames.drop { $0.sequence < first }
    }

    /// The entries of a frame, in their order.
    /// - Throws: `corrupt` if the frame's bytes are no entries.
    public func entries(of frame: Frame) throws(LogError) -> [JournalEntry] {
        let bytes = try window.bytes(frame.position..<frame.position + frame.byteCount)
        var entries: [JournalEntry] = []
        var rest = bytes.range.dropFirst(frame.headerByteCount)
        while !rest.isEmpty {
            guard let entry = try? Self.entry(in: rest, of: bytes.buffer) else {
                let position = Int64(frame.position + frame.byteCount - rest.count)
                throw .corrupt(path: window.path, position: position, reason: "not an entry of a journal")
            }
            entries.append(entry)
            rest = entry.batches.range.upperBound..<rest.upperBound
        }
        return entries
    }

    /// The entries of invalid frames whose first batch is intact. Nothing vouches for their other fields, so
    /// they must not be replayed.
    func salvagedEntries() throws(LogError) -> [JournalEntry] {
        let starts = (frames.map(\.position) + invalidPositions + [window.byteCount]).sorted()
        var entries: [JournalEntry] = []
        for position in invalidPositions {
            guard try window.number(at: position + 16) >= frames.last?.firstLiveSequence ?? 0 else {
                continue
            }
            let next = starts.first { $0 > position } ?? position
            let bytes = try window.bytes(position..<min(next, position + JournalFormat.largestFrameByteCount))
            var rest = bytes.range.dropFirst(JournalFormat.frameHeaderByteCount)
            while let entry = try? Self.entry(in: rest, of: bytes.buffer) {
                rest = entry.batches.range.upperBound..<rest.upperBound
                guard let header = try? RecordBatchHeader(parsing: entry.batches.bytes),
                    header.byteCount <= entry.batches.byteCount,
                    (try? RecordBatch.validate(
                        entry.batches.bytes.extracting(0..<header.byteCount), header: header)) != nil
                else { continue }
                entries.append(entry)
            }
        }
        return entries
    }

    private func hasChecksum(at position: Int, byteCount: Int) throws(LogError) -> Bool {
        let stored = try window.word(at: position + 4)
        let all = try window.bytes(position..<position + byteCount)
        let (buffer, checked) = (all.buffer, all.range.dropFirst(JournalFormat.checkedStart))
        return stored == CRC32C.checksum(buffer.bytes(checked))
    }

    private func headerSalt() throws(LogError) -> UInt64? {
        let start = try window.bytes(0..<JournalFormat.fileHeaderByteCount)
        guard let (version, salt) = JournalFormat.fileHeader(in: start) else { return nil }
        guard (1...JournalFormat.version).contains(version) else {
            throw .corrupt(
                path: window.path, position: 8,
                reason: "journal version \(version) is not known; start the release that wrote it")
        }
        return salt
    }

    /// Nil if no frame's magic stands at `position`.
    private func headerByteCount(at position: Int) throws(LogError) -> Int? {
        switch try window.word(at: position) {
        case JournalFormat.frameMagic: JournalFormat.frameHeaderByteCount
        case JournalFormat.Version1.frameMagic: JournalFormat.Version1.frameHeaderByteCount
        default: nil
        }
    }

    private func frame(at position: Int) throws(LogError) -> Frame? {
        guard let header = try headerByteCount(at: position) else { return nil }
        let byteCount = Int(try window.word(at: position + 32))
        guard byteCount >= header,
            byteCount <= min(window.byteCount - position, JournalFormat.largestFrameByteCount),
            try hasChecksum(at: position, byteCount: byteCount)
        else { return nil }
        let sequence = try window.number(at: position + 16)
        let mayOverlap = header == JournalFormat.frameHeaderByteCount
        return Frame(
            position: position, sequence: sequence, firstLiveSequence: try window.number(at: position + 24),
            durableSequence: mayOverlap ? try window.number(at: position + 36) : sequence &- 1,
            byteCount: byteCount, headerByteCount: header)
    }

    private mutating func findGaps() {
        guard let last = frames.last else { return }
        var expected = last.firstLiveSequence
        for frame in liveFrames {
            defer { expected = frame.sequence &+ 1 }
            if frame.sequence == expected { continue }
            if expected <= last.durableSequence {
                damage = damage ?? "frame \(expected) is damaged or missing"
            }
            if frame.sequence &- 1 > last.durableSequence { tornSequence = tornSequence ?? expected }
        }
    }

    private static func entry(in range: Range<Int>, of buffer: IOBuffer) throws(ByteReaderError)
        -> JournalEntry?
    {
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

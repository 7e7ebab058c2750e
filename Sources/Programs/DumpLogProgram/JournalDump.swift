import LogStorage
import RecordFormat
import SystemIO

/// Shows and checks a journal: its frames, their entries, and the batches in these.
struct JournalDump {
    /// How often a journal is read while each read finds other frames missing.
    private static let maximumReadCount = 4

    private let path: String
    private let options: DumpOptions
    private let fileSystem: any FileSystem
    private let output: DumpOutput
    private let batchDump: LogDump
    private let decompressor = Decompressor()
    private var shownBytes: Int64 = 0
    private var shownBatches = 0

    init(_ path: String, _ options: DumpOptions, _ fileSystem: any FileSystem, _ output: DumpOutput) {
        self.path = path
        self.options = options
        self.fileSystem = fileSystem
        self.output = output
        batchDump = LogDump(options, fileSystem, output, reportsDamage: !options.verifies)
    }

    private var isShown: Bool { !options.verifies || options.printsRecords }

    private var hasShownEnough: Bool {
        shownBytes >= options.maximumByteCount || shownBatches >= options.maximumBatchCount
    }

    mutating func run(_ counts: VerifiedCounts) throws(DumpFailure) {
        guard let contents = try readSteadily() else { return }
        counts.fileCount += 1
        counts.journalCount += 1
        let live = contents.liveFrames
        try write(
            "journal", [DumpField("frames", contents.frames.count), DumpField("liveFrames", live.count)])
        for (index, frame) in contents.frames.enumerated() where !hasShownEnough {
            counts.byteCount += Int64(frame.byteCount)
            try look(into: frame, of: contents, isLive: live.indices.contains(index))
        }
        guard options.verifies else { return }
        let comparison = JournalComparison(path: path, fileSystem: fileSystem, output: output)
        counts.recordsOnlyInJournals += try comparison.run(contents) { () throws(DumpFailure) in try read() }
    }

    // MARK: Reading

    private func read() throws(DumpFailure) -> JournalContents? {
        do throws(LogError) {
            return try JournalContents(at: path, fileSystem)
        } catch {
            if case .io(let cause) = error { throw .input(cause) }
            output.unreadable("\(error)")
            return nil
        }
    }

    /// Reads the journal and reports missing frames. A running broker may write a frame behind the reader and
    /// the next one ahead of it, so a frame is only missing if the next read misses it too.
    private func readSteadily() throws(DumpFailure) -> JournalContents? {
        var contents: JournalContents?
        for _ in 0..<Self.maximumReadCount {
            let earlierDamage = contents?.damage
            contents = try read()
            guard let reason = contents?.damage else { return contents }
            if reason == earlierDamage {
                try damage(position: 0, byteCount: 0, "\(reason); acknowledged records may be lost")
                return contents
            }
        }
        try DumpFailure.writing { () throws(IOError) in
            try output.information(
                path, position: 0, byteCount: 0, "some frames are left out: a broker wrote them meanwhile")
        }
        return contents
    }

    // MARK: Frames and entries

    private mutating func look(
        into frame: JournalContents.Frame, of contents: JournalContents, isLive: Bool
    ) throws(DumpFailure) {
        try write(
            "frame",
            [
                DumpField("position", frame.position), DumpField("byteCount", frame.byteCount),
                DumpField("sequence", Int64(clamping: frame.sequence)),
                DumpField("firstLiveSequence", Int64(clamping: frame.firstLiveSequence)),
                DumpField("isLive", isLive),
                DumpField("durableSequence", Int64(clamping: frame.durableSequence)),
            ])
        guard let entries = try? contents.entries(of: frame) else {
            let reason = "the checksum of frame \(frame.sequence) is right, but its entries are malformed"
            return try damage(position: frame.position, byteCount: frame.byteCount, reason)
        }
        for entry in entries where !hasShownEnough { try look(into: entry) }
    }

    private mutating func look(into entry: JournalEntry) throws(DumpFailure) {
        if isShown { try write("entry", Self.fields(entry)) }
        let (batches, fault) = entry.parseBatches()
        for batch in batches where !hasShownEnough {
            let position = batch.bytes.range.lowerBound
            if options.verifies,
                let reason = BatchFileCheck.fault(in: batch.bytes, batch.header, decompressor)
            {
                try damage(position: position, byteCount: batch.header.byteCount, reason)
            }
            guard isShown else { continue }
            shownBytes += Int64(batch.header.byteCount)
            shownBatches += 1
            try batchDump.show(
                batch.bytes, batch.header, at: Int64(position), in: path,
                InternalTopic(logPath: entry.segmentPath(besideJournal: path)))
        }
        guard let fault else { return }
        let start = batches.last?.bytes.range.upperBound ?? entry.batches.range.lowerBound
        try damage(position: start, byteCount: entry.batches.range.upperBound - start, fault)
    }

    private static func fields(_ entry: JournalEntry) -> [DumpField] {
        var fields = [
            DumpField("kind", "\(entry.kind)"), DumpField("topic", entry.partition.topic),
            DumpField("partition", entry.partition.partition),
            DumpField("topicId", entry.topicID.description),
        ]
        guard entry.kind != .revocation else { return fields }
        fields.append(DumpField("segmentBaseOffset", entry.segmentBaseOffset))
        fields.append(DumpField("segmentPosition", entry.position))
        fields.append(DumpField("byteCount", entry.batches.byteCount))
        fields.append(DumpField("endOffset", entry.endOffset))
        return fields
    }

    private func write(_ type: String, _ fields: [DumpField]) throws(DumpFailure) {
        guard isShown else { return }
        try DumpFailure.writing { () throws(IOError) in try output.write(DumpLine(type, path, fields)) }
    }

    private func damage(position: Int, byteCount: Int, _ reason: String) throws(DumpFailure) {
        try DumpFailure.writing { () throws(IOError) in
            try output.damage(path, position: Int64(position), byteCount: Int64(byteCount), reason)
        }
    }
}

/// A batch of a journal's entry, with a correct checksum.
struct JournaledBatch {
    let header: RecordBatchHeader
    /// Its range is the batch's place in the journal.
    let bytes: BufferSlice
    let segmentPosition: Int64
}

extension JournalEntry {
    /// The batches up to the first damaged one, and what is wrong with that.
    func parseBatches() -> (batches: [JournaledBatch], fault: String?) {
        var parsed: [JournaledBatch] = []
        let range = batches.range
        var start = range.lowerBound
        while start < range.upperBound {
            let rest = BufferSlice(batches.buffer, start..<range.upperBound)
            let header: RecordBatchHeader
            do throws(RecordBatchError) {
                header = try RecordBatchHeader(parsing: rest.bytes)
            } catch {
                return (parsed, error.description)
            }
            guard header.byteCount <= rest.byteCount else {
                return (parsed, "a batch of \(header.byteCount) bytes reaches beyond its entry")
            }
            let bytes = BufferSlice(batches.buffer, start..<start + header.byteCount)
            do {
                _ = try RecordBatch.validate(bytes.bytes, header: header)
            } catch {
                return (parsed, "\(error)")
            }
            let segmentPosition = position + Int64(start - range.lowerBound)
            parsed.append(JournaledBatch(header: header, bytes: bytes, segmentPosition: segmentPosition))
            start += header.byteCount
        }
        return (parsed, nil)
    }

    /// The file into which a replay writes this entry.
    func segmentPath(besideJournal path: String) -> String {
        let log = LogLayout.path(LogLayout.parent(of: path), LogLayout.directoryName(partition))
        return LogLayout.path(log, LogLayout.fileName(.log, segmentBaseOffset))
    }
}

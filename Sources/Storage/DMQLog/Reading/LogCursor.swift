internal import LogStorage
internal import RecordFormat
internal import SystemIO

/// The place of a reader in a `DurableLog`. The log's thread reads the batches, and the reader's task decodes
/// them.
struct LogCursor: BatchCursor {
    private let log: DurableLog
    private var next: ReadStart
    /// Nil for a reader that follows the log.
    private let endOffset: Int64?
    private(set) var firstOffset = Offset.zero

    init(_ log: DurableLog, from start: ReadStart, upTo endOffset: Int64?) {
        (self.log, next, self.endOffset) = (log, start, endOffset)
    }

    mutating func nextBatches() async throws(DurableLogError) -> [StoredBatch] {
        while true {
            if case .offset(let offset) = next {
                guard try await awaitRecords(at: offset) else { return [] }
            }
            let start = next
            let (offset, batches) = try await log.perform { log throws(DurableLogError) in
                try DurableLogError.translating { try Self.read(log, from: start) }
            }
            (firstOffset, next) = (offset, .offset((batches.last?.header.nextOffset ?? offset).rawValue))
            guard let endOffset else {
                if batches.isEmpty { continue }
                return batches
            }
            return batches.filter { $0.header.baseOffset.rawValue < endOffset }
        }
    }

    /// Waits until a read at `offset` finds records or fails.
    /// - Returns: false at the end of the sequence.
    private func awaitRecords(at offset: Int64) async throws(DurableLogError) -> Bool {
        if let endOffset { return offset != endOffset }
        try await log.status.wait {
            $0.offsets.upperBound != offset || $0.phase == .closed || $0.failure != nil
        }
        let status = log.status.state
        if status.offsets.upperBound != offset { return true }
        if let failure = status.failure { throw failure }
        return false
    }

    private static func read(_ open: OpenLog, from start: ReadStart) throws -> (Offset, [StoredBatch]) {
        let log = open.log
        let offset =
            switch start {
            case .first: log.logStartOffset
            case .end: log.highWatermark
            case .offset(let offset): Offset(offset)
            case .time(let time):
                try log.search.offset(forTimestamp: Timestamp(max(time, 0)), limit: .highWatermark)?.offset
                    ?? log.highWatermark
            }
        guard offset >= log.logStartOffset, offset <= log.highWatermark else {
            throw DurableLogError.offsetOutOfRange(offset: offset.rawValue, available: open.offsets)
        }
        let found = try log.read(
            from: offset, maximumByteCount: StoredBatch.readByteCount, limit: .highWatermark)
        guard let slice = found.slice else {
            if offset == log.highWatermark { return (offset, []) }
            throw DurableLogError.damaged(
                path: log.path, position: 0, reason: "no segment has the records from offset \(offset) on")
        }
        return (offset, try batches(of: slice, from: offset))
    }

    /// The batches of a slice up to the first damaged header, which the next read meets first.
    private static func batches(of slice: LogSlice, from offset: Offset) throws(DurableLogError)
        -> [StoredBatch]
    {
        var file = SegmentWindow(slice.file, slice.position..<slice.position + Int64(slice.byteCount))
        var batches: [StoredBatch] = []
        do throws(DurableLogError) {
            while let header = try file.header() {
                // The checksum does not cover the base offset. This log has no gaps.
                let expected = batches.last?.header.nextOffset ?? min(slice.firstOffset, offset)
                guard header.baseOffset == expected else {
                    throw file.damage("a batch at offset \(header.baseOffset), where \(expected) is due")
                }
                batches.append(try file.takeBatch(header))
            }
        } catch {
            if batches.isEmpty { throw error }
        }
        return batches
    }
}

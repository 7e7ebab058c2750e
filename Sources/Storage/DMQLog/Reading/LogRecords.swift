internal import RecordFormat

/// Where a read begins.
public enum ReadStart: Sendable, Hashable {
    /// At the oldest record that has not been deleted.
    case first
    /// At this offset, or at the next record after a gap.
    case offset(Int64)
    /// At the first record whose timestamp is at least this many milliseconds since the Unix epoch. All later
    /// records follow, whatever their timestamps.
    case time(Int64)
    /// After the last record that the log has now.
    case end

    func fixingEnd(at offset: Int64) -> ReadStart { self == .end ? .offset(offset) : self }
}

/// The place of one reader in a log.
protocol BatchCursor: Sendable {
    /// The records of the returned batches that lie before this offset are not wanted.
    var firstOffset: Offset { get }

    /// The next batches, of about `StoredBatch.readByteCount` bytes; none at the end.
    mutating func nextBatches() async throws(DurableLogError) -> [StoredBatch]
}

/// Records of a log, in the order of their offsets.
///
/// An iterator reads about 1 MiB at a time, and verifies the checksum of each batch. It returns all records
/// before damage, and then throws. It keeps its log open, and each iterator begins anew.
public struct LogRecords: AsyncSequence, Sendable {
    private let cursor: any BatchCursor
    private let start: ReadStart

    init(_ cursor: any BatchCursor, from start: ReadStart) {
        self.cursor = cursor
        self.start = start
    }

    /// Creates an iterator at the start of the read.
    public func makeAsyncIterator() -> AsyncIterator { AsyncIterator(cursor, from: start) }

    /// Reads the records one after the other. After an error it returns nil.
    public struct AsyncIterator: AsyncIteratorProtocol {
        /// Nil after the end or an error.
        private var cursor: (any BatchCursor)?
        /// Set until a record has reached this timestamp.
        private var startTime: Int64?
        private var batches: ArraySlice<StoredBatch> = []
        private var records: ArraySlice<LogRecord> = []
        private let decompressor = Decompressor()

        fileprivate init(_ cursor: any BatchCursor, from start: ReadStart) {
            self.cursor = cursor
            if case .time(let time) = start { startTime = time }
        }

        /// The next record; nil at the end.
        public mutating func next() async throws(DurableLogError) -> LogRecord? {
            try await next(isolation: nil)
        }

        /// The next record; nil at the end.
        public mutating func next(isolation actor: isolated (any Actor)?) async throws(DurableLogError)
            -> LogRecord?
        {
            if let record = records.popFirst() { return record }
            guard var current = cursor.take() else { return nil }
            while records.isEmpty {
                if Task.isCancelled { throw .cancelled }
                if batches.isEmpty { batches = try await current.nextBatches()[...] }
                guard let batch = batches.popFirst() else { return nil }
                records = try batch.records(from: current.firstOffset, decompressor)[...]
                guard let time = startTime else { continue }
                records = records.drop { $0.timestamp < time }
                if !records.isEmpty { startTime = nil }
            }
            cursor = current
            return records.popFirst()
        }
    }
}

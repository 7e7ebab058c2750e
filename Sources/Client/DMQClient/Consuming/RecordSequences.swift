/// What a sequence of records reads from.
protocol RecordSource: Sendable {
    /// Waits for the next fetch with records.
    /// - Returns: nil if the task was cancelled or the consumer is closed.
    func nextBatch() async throws(ClientError) -> FetchedRecords?
    /// Waits for the next record, as `nextBatch`.
    func nextRecord() async throws(ClientError) -> ConsumerRecord?
    /// Tells that the reader has handled what it had, and reads no further.
    func noteHandled()
    /// The next record if it can be had without waiting.
    func readyRecord() -> ConsumerRecord?
}

/// The results of a consumer's fetches, each with records of one partition in place:
///
///     let decompressor = Decompressor()
///     for try await batch in consumer.batches {
///         try batch.forEach(decompressor) { record, _ in … }
///     }
///
/// The sequence waits for new records, and ends when its task is cancelled, or when the consumer or its
/// client is closed. It throws final errors of a partition or of the whole client; a new loop continues with
/// the other partitions. A consumer has one reader, so two loops at the same time are an error.
public struct FetchedBatches: AsyncSequence, Sendable {
    /// The records of one partition in one fetch.
    public typealias Element = FetchedRecords
    /// A final error.
    public typealias Failure = ClientError

    let source: any RecordSource

    /// Continues at the consumer's position.
    public func makeAsyncIterator() -> AsyncIterator { AsyncIterator(source) }

    /// The iterator of one loop. It returns nothing after an error or the end.
    public struct AsyncIterator: AsyncIteratorProtocol {
        private let source: any RecordSource
        private var isDone = false

        init(_ source: any RecordSource) { self.source = source }

        /// Waits for the next fetch with records.
        /// - Returns: nil if the task was cancelled or the consumer is closed.
        public mutating func next(
            isolation actor: isolated (any Actor)? = #isolation
        ) async throws(ClientError) -> FetchedRecords? {
            if isDone { return nil }
            if Task.isCancelled {
                source.noteHandled()
                return nil
            }
            do {
                let records = try await source.nextBatch()
                isDone = records == nil
                return records
            } catch {
                isDone = true
                if case .closed = error { return nil }
                throw error
            }
        }
    }
}

/// Copies of the records that a consumer reads. The sequence ends and throws like `FetchedBatches`, but
/// returns the records before a damaged one first. After a loop was left, the next loop or `poll` continues
/// with the next record.
public struct ConsumerRecords: AsyncSequence, Sendable {
    /// A copied record.
    public typealias Element = ConsumerRecord
    /// A final error.
    public typealias Failure = ClientError

    let source: any RecordSource

    /// Continues at the consumer's position.
    public func makeAsyncIterator() -> AsyncIterator { AsyncIterator(source) }

    /// The iterator of one loop. It returns nothing after an error or the end.
    public struct AsyncIterator: AsyncIteratorProtocol {
        private let source: any RecordSource
        private var isDone = false

        init(_ source: any RecordSource) { self.source = source }

        /// Waits for the next record. Inlined, because an asynchronous call costs more than a ready record.
        /// - Returns: nil if the task was cancelled or the consumer is closed.
        @inlinable @inline(__always)
        public mutating func next(
            isolation actor: isolated (any Actor)? = #isolation
        ) async throws(ClientError) -> ConsumerRecord? {
            if let record = takeReadyRecord() { return record }
            return try await waitForRecord(isolation: actor)
        }

        @usableFromInline
        func takeReadyRecord() -> ConsumerRecord? { isDone || Task.isCancelled ? nil : source.readyRecord() }

        @usableFromInline
        mutating func waitForRecord(
            isolation actor: isolated (any Actor)?
        ) async throws(ClientError) -> ConsumerRecord? {
            if isDone { return nil }
            if Task.isCancelled {
                source.noteHandled()
                return nil
            }
            do {
                let record = try await source.nextRecord()
                isDone = record == nil
                return record
            } catch {
                isDone = true
                if case .closed = error { return nil }
                throw error
            }
        }
    }
}

extension Consumer: RecordSource {
    // Without a time limit, only a cancelled task gets nil.
    func nextBatch() async throws(ClientError) -> FetchedRecords? { try await next(milliseconds: nil) }

    func noteHandled() {}

    func readyRecord() -> ConsumerRecord? { nextCopy() }

    func nextRecord() async throws(ClientError) -> ConsumerRecord? {
        // A fetch may contain only markers and aborted records.
        while true {
            if let record = nextCopy() { return record }
            guard let fetched = try await nextBatch() else { return nil }
            try keepCopies(of: fetched)
        }
    }

    /// The fetched records, fetch by fetch and in place.
    public var batches: FetchedBatches { FetchedBatches(source: self) }

    /// The fetched records as copies.
    public var records: ConsumerRecords { ConsumerRecords(source: self) }
}

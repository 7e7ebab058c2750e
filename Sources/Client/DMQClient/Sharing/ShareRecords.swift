internal import KafkaProtocol
public import RecordFormat

/// A copy of a record that a `ShareConsumer` holds until it accepts, releases or rejects it.
public struct ShareRecord: Sendable {
    public let record: Record
    /// 1 for the first attempt.
    public let deliveryCount: Int
    @_spi(Commands) public let timestampType: TimestampType
    let held: HeldRecords

    /// Why the consumer no longer holds the record; nil as long as it does.
    @_spi(Commands) public var loss: ClientError? { held.loss }
    public var partition: TopicPartition { held.partition }
    public var offset: Offset { record.offset }
    public var timestamp: Timestamp { record.timestamp }
    public var key: [UInt8]? { record.key }
    public var value: [UInt8]? { record.value }
    public var headers: [RecordHeader] { record.headers }
}

/// The records that one fetch of a `ShareConsumer` has acquired in one partition, in place.
public struct ShareBatch: Sendable {
    let held: HeldRecords
    /// Whole batches, also with records of other members.
    let fetched: FetchedRecords
    /// In ascending order.
    let acquired: [ShareFetchResponse.AcquiredRecords]

    public var partition: TopicPartition { held.partition }

    /// The acquired offsets, also those of markers and of records that compaction has removed.
    package var offsets: [Range<Int64>] {
        acquired.map { $0.firstOffset.rawValue..<$0.lastOffset.rawValue + 1 }
    }

    /// Whether compaction has removed records from its batches, or between them.
    package var hasGaps: Bool { fetched.hasGaps(from: fetched.position) }

    /// Calls `body` with every record and its delivery count. A record must not be used after the call.
    /// - Parameters:
    ///   - decompressor: can be reused for further calls on the same thread.
    ///   - body: returns false to stop.
    /// - Throws: `corrupt` with the offset of a damaged batch.
    public func forEach(
        _ decompressor: Decompressor, _ body: (borrowing RecordView, TimestampType, Int) -> Bool
    ) throws(ClientError) {
        var index = 0
        try fetched.forEach(decompressor) { record, type in
            let offset = record.offset
            while index < acquired.count, acquired[index].lastOffset < offset { index += 1 }
            if index == acquired.count { return false }
            if offset < acquired[index].firstOffset { return true }
            return body(record, type, Int(acquired[index].deliveryCount))
        }
    }
}

/// The records of a `ShareConsumer`. The sequence waits for new ones, and ends when its task is cancelled, or
/// when the consumer or its client is closed. After an error a new loop continues.
public struct ShareRecords: AsyncSequence, Sendable {
    let consumer: ShareConsumer

    /// Continues with the consumer's next record.
    public func makeAsyncIterator() -> AsyncIterator { AsyncIterator(consumer: consumer) }

    /// The iterator of one loop.
    public struct AsyncIterator: AsyncIteratorProtocol {
        /// A copied record.
        public typealias Element = ShareRecord
        /// An error that retries have not solved.
        public typealias Failure = ClientError

        let consumer: ShareConsumer

        /// Waits for the next record.
        /// - Returns: nil if the task was cancelled or the consumer is closed.
        public mutating func next(
            isolation actor: isolated (any Actor)? = #isolation
        ) async throws(ClientError) -> ShareRecord? {
            do {
                return try await consumer.nextRecord()
            } catch {
                if case .closed = error { return nil }
                throw error
            }
        }
    }
}

extension RecordHeader {
    /// Holds a record back until this time, in share groups with `dmq.share.deliver.at.enable`.
    public static func deliver(at time: Timestamp) -> RecordHeader {
        RecordHeader(QueueHeader.deliverAt, Array(String(time.rawValue).utf8))
    }
}

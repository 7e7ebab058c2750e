internal import Base
public import RecordFormat
public import SystemIO
internal import Transport

/// Writes records to topics in batches. Any number of callers may use one producer at the same time.
///
/// The records of a partition are written in the order in which they were enqueued. With idempotence, which
/// is the default, each of them is written exactly once, even after connection failures.
public final class Producer: @unchecked Sendable {
    // @unchecked: the properties are constant; the state of the parts is guarded by a lock or the lane.

    public let configuration: ProducerConfiguration
    let client: Client
    let accumulator: RecordAccumulator
    let sender: ProduceSender

    /// - Throws: if the configuration is invalid.
    public init(_ client: Client, _ configuration: ProducerConfiguration = ProducerConfiguration())
        throws(ClientError)
    {
        try configuration.check()
        let rack = try configuration.preferredRack(of: client.configuration)
        self.client = client
        self.configuration = configuration
        accumulator = RecordAccumulator(
            configuration, client.core.lane.timeSource, seed: SystemRandom.seed(), rack: rack)
        sender = ProduceSender(client.core, configuration, accumulator)
        let sender = self.sender
        if !client.core.lane.submit({ sender.start() }) { throw .closed }
    }

    deinit {
        let sender = self.sender
        _ = sender.core.lane.submit {
            sender.core.leave(sender)
            sender.clientClosed()
        }
    }

    // MARK: Without waiting

    /// Adds a record to a batch if possible. Never waits.
    /// - Parameters:
    ///   - partition: nil asks the configuration's `partitioner`, and then chooses by the key, as Kafka's
    ///     clients do. Records without a key fill a batch for one partition after the other.
    ///   - key, value: nil for null. Copied.
    ///   - timestamp: nil for now.
    ///   - completion: called on the client's thread with the result; must not block. Without it the next
    ///     `flush` throws a failure, or the next `enqueue` that finds the buffer full.
    /// - Throws: an error that waiting does not solve.
    public func tryEnqueue(
        topic: String, partition: Int32? = nil, key: RawSpan?, value: RawSpan?, headers: [RecordHeader] = [],
        timestamp: Timestamp? = nil, completion: DeliveryCompletion? = nil
    ) throws(ClientError) -> EnqueueResult {
        let traced = configuration.tracingHeaders.map { headers + $0() } ?? headers
        var partition = partition
        // The application's code runs outside the accumulator's lock, so it may use the producer.
        if partition == nil, let partitioner = configuration.partitioner {
            guard let known = accumulator.partitions(of: topic) else { return .topicUnknown }
            partition = partitioner(
                PartitionerInput(
                    topic: topic, key: Self.copy(key), value: Self.copy(value), headers: traced,
                    partitionCount: known.count, availablePartitions: known.available))
        }
        let (result, wakes) = try accumulator.append(
            topic: topic, partition: partition, key: key, value: value, headers: traced,
            timestamp: timestamp, completion)
        if wakes { wake() }
        return result
    }

    /// `tryEnqueue` for a value whose content depends on its partition, such as a sequence number.
    /// - Parameter placed: gets the partition, and may change `value` before it is copied. It is called only
    ///   for a record that is queued, and must not use the producer.
    package func tryEnqueue(
        topic: String, key: RawSpan?, value: IOBuffer, timestamp: Timestamp, completion: DeliveryCompletion?,
        placed: (Int32) -> Void
    ) throws(ClientError) -> EnqueueResult {
        let (result, wakes) = try accumulator.append(
            topic: topic, partition: nil, key: key, value: value.bytes(0..<value.byteCount), headers: [],
            timestamp: timestamp, completion, placed: placed)
        if wakes { wake() }
        return result
    }

    private static func copy(_ bytes: RawSpan?) -> [UInt8]? {
        guard let bytes else { return nil }
        return [UInt8](copying: bytes)
    }

    private func wake() {
        let sender = self.sender
        _ = client.core.lane.submit { sender.pump() }
    }

    // MARK: Waiting

    /// Requests the metadata of a topic, which is needed before records can be enqueued.
    public func prepare(topic: String) async throws(ClientError) {
        if accumulator.knows(topic) { return }
        let accumulator = self.accumulator
        let milliseconds = configuration.topicMilliseconds
        let _: Bool = try await client.performCancellably { core, pending in
            let completion = pending.finish
            core.metadata.topic(topic, milliseconds: milliseconds, mayCreate: true) { result in
                switch result {
                case .success(let description) where description.partitions.isEmpty:
                    completion(
                        .failure(
                            .unknownPartition(topic: topic, partition: nil, reason: "it has no partitions")))
                case .success(let description):
                    accumulator.learn(description, racks: core.metadata.racks)
                    completion(.success(true))
                case .failure(let error): completion(.failure(error))
                }
            }
            return nil
        }
    }

    /// Waits until the producer knows the partitions that were added to a prepared topic.
    @_spi(Commands) public func prepare(topic: String, partitionCount: Int) async throws(ClientError) {
        let pause: Int64 = 20
        for _ in 0...configuration.topicMilliseconds / pause {
            if accumulator.partitions(of: topic)?.count ?? 0 >= partitionCount { return }
            let _: Bool = try await client.perform { core, completion in
                core.metadata.markStale()
                completion(.success(true))
            }
            try await client.pause(milliseconds: pause)
        }
        throw .unknownPartition(
            topic: topic, partition: Int32(partitionCount - 1), reason: "no broker knows it")
    }

    /// Waits until the buffer has room, also in a cancelled task.
    /// - Parameter byteCount: the size of the record's key, value and headers together.
    public func room(byteCount: Int = 0) async { _ = await requestRoom(byteCount).outcome() }

    private func requestRoom(_ byteCount: Int) -> PendingResult<Void> {
        // Registered first, so that batches in their linger time are sent at once.
        let room = accumulator.room(ProducerBatch.byteCountBound(byteCount, 0, []))
        wake()
        return room
    }

    private func waitForRoom(byteCount: Int) async throws(ClientError) {
        let room = requestRoom(byteCount)
        do {
            try await room.value()
        } catch {
            accumulator.stopWaiting(for: room)
            throw error
        }
    }

    /// Enqueues a record. Waits for the metadata of the topic, and for room in the buffer.
    /// - Throws: also the failure of an earlier record without a completion, if the buffer is full. After
    ///   `cancelled` the record is not enqueued.
    @inlinable @inline(__always)
    public func enqueue(
        topic: String, partition: Int32? = nil, key: [UInt8]?, value: [UInt8]?,
        headers: [RecordHeader] = [], timestamp: Timestamp? = nil, completion: DeliveryCompletion? = nil
    ) async throws(ClientError) {
        // Inlined, because an asynchronous call costs more than adding a record to its batch.
        let result = try tryEnqueue(
            topic: topic, partition: partition, keyBytes: key, valueBytes: value, headers: headers,
            timestamp: timestamp, completion: completion)
        if case .queued = result { return }
        try await waitToEnqueue(topic, partition, key, value, headers, timestamp, completion)
    }

    @usableFromInline
    func waitToEnqueue(
        _ topic: String, _ partition: Int32?, _ key: [UInt8]?, _ value: [UInt8]?, _ headers: [RecordHeader],
        _ timestamp: Timestamp?, _ completion: DeliveryCompletion?
    ) async throws(ClientError) {
        while true {
            let result = try tryEnqueue(
                topic: topic, partition: partition, keyBytes: key, valueBytes: value, headers: headers,
                timestamp: timestamp, completion: completion)
            switch result {
            case .queued: return
            case .bufferFull:
                try await waitForRoom(byteCount: Self.byteCount(key, value, headers))
                // Room may come from failures: a partition that accepts nothing would fill the buffer again.
                if let error = accumulator.takeUnheardError() { throw error }
            case .topicUnknown: try await prepare(topic: topic)
            }
        }
    }

    /// Enqueues a whole record batch, whose records stay as they are, also compressed. Waits as for single
    /// records.
    ///
    /// The batch keeps its producer ID, which `Client.newProducerID` returns, and its sequence numbers. So a
    /// program that was interrupted can send the same batches again, and brokers store them once.
    /// - Parameters:
    ///   - batch: valid, from offset 0, with a record for each offset.
    ///   - header: parsed from `batch`.
    ///   - completion: called on the client's thread with the place of the first record; must not block.
    public func enqueue(
        batch: BufferSlice, _ header: RecordBatchHeader, to partition: TopicPartition,
        completion: @escaping DeliveryCompletion
    ) async throws(ClientError) {
        while true {
            let (result, wakes) = try accumulator.append(encoded: batch, header, to: partition, completion)
            if wakes { wake() }
            switch result {
            case .queued: return
            case .bufferFull:
                try await waitForRoom(byteCount: batch.byteCount)
                // As for records: room may come from failures.
                if let error = accumulator.takeUnheardError() { throw error }
            case .topicUnknown: try await prepare(topic: partition.topic)
            }
        }
    }

    /// The maximum size of a record in the buffer.
    private static func byteCount(_ key: [UInt8]?, _ value: [UInt8]?, _ headers: [RecordHeader]) -> Int {
        ProducerBatch.byteCountBound(key?.count ?? 0, value?.count ?? 0, headers)
    }

    /// `tryEnqueue` for arrays.
    public func tryEnqueue(
        topic: String, partition: Int32? = nil, keyBytes: [UInt8]?, valueBytes: [UInt8]?,
        headers: [RecordHeader] = [], timestamp: Timestamp? = nil, completion: DeliveryCompletion? = nil
    ) throws(ClientError) -> EnqueueResult {
        switch (keyBytes, valueBytes) {
        case (let key?, let value?):
            try tryEnqueue(
                topic: topic, partition: partition, key: key.span.bytes, value: value.span.bytes,
                headers: headers, timestamp: timestamp, completion: completion)
        case (let key?, nil):
            try tryEnqueue(
                topic: topic, partition: partition, key: key.span.bytes, value: nil, headers: headers,
                timestamp: timestamp, completion: completion)
        case (nil, let value?):
            try tryEnqueue(
                topic: topic, partition: partition, key: nil, value: value.span.bytes, headers: headers,
                timestamp: timestamp, completion: completion)
        case (nil, nil):
            try tryEnqueue(
                topic: topic, partition: partition, key: nil, value: nil, headers: headers,
                timestamp: timestamp, completion: completion)
        }
    }

    /// Writes a record and waits for its acknowledgement.
    /// - Throws: `cancelled` if the task is cancelled. A record that was enqueued by then is still sent.
    @discardableResult
    public func send(
        topic: String, partition: Int32? = nil, key: [UInt8]?, value: [UInt8]?,
        headers: [RecordHeader] = [], timestamp: Timestamp? = nil
    ) async throws(ClientError) -> RecordMetadata {
        let delivery = PendingResult<RecordMetadata>()
        while !Task.isCancelled {
            let result = try tryEnqueue(
                topic: topic, partition: partition, keyBytes: key, valueBytes: value, headers: headers,
                timestamp: timestamp, completion: delivery.finish)
            switch result {
            case .queued: return try await delivery.value()
            case .topicUnknown: try await prepare(topic: topic)
            case .bufferFull: try await waitForRoom(byteCount: Self.byteCount(key, value, headers))
            }
        }
        throw .cancelled
    }

    /// Sends all batches, and waits until all records that were enqueued before are acknowledged or have
    /// failed. Cancellation does not end the wait, so that a shutdown loses no records.
    /// - Throws: the first failure, since the last flush, of a record without a completion; if any of these
    ///   records may have been written, the first such failure.
    public func flush() async throws(ClientError) {
        let accumulator = self.accumulator
        await withCheckedContinuation { continuation in
            accumulator.flush(continuation)
            wake()
        }
        if configuration.acknowledgement == .none {
            // These records count as done once they are queued, and closing the client would discard them.
            try? await client.perform { core, completion in
                SocketDrain(core) { completion(.success(())) }.begin()
            }
        }
        if let error = accumulator.takeUnheardError() { throw error }
    }

    /// Stops accepting records, and flushes.
    /// - Throws: as `flush`.
    public func close() async throws(ClientError) {
        // First, because records that other tasks enqueue during the flush would be lost.
        accumulator.stopAccepting()
        let sender = self.sender
        defer {
            _ = sender.core.lane.submit {
                sender.core.leave(sender)
                sender.clientClosed()
            }
        }
        try await flush()
    }
}

internal import Base
internal import RecordFormat
internal import SystemIO

/// The result of an attempt to enqueue a record.
public enum EnqueueResult: Sendable, Equatable {
    /// It will be sent.
    case queued
    /// The buffer is full: `Producer.room` waits for room.
    case bufferFull
    /// The topic is not in the metadata: `Producer.prepare` requests it.
    case topicUnknown
}

/// Collects the records of all callers in batches, which the lane takes out. Any thread, under one lock.
final class RecordAccumulator: @unchecked Sendable {
    // @unchecked: everything that changes is touched with the lock held.

    /// A topic with its partitions.
    private final class Topic {
        let name: String
        var queues: [PartitionQueue] = []
        /// Indices of partitions that have a leader.
        var available: [Int32] = []
        /// Those of them that take records without a key.
        var choices: [Int32] = []
        /// The partition of records without a key (KIP-794). It changes after about one batch.
        var sticky = -1
        var stickyByteCount = 0

        init(_ name: String) { self.name = name }
    }

    /// The memory of batches that are sent.
    let memory: BufferPool
    private let lock = HandLock()
    private let configuration: ProducerConfiguration
    /// Where records without a key stay if they can.
    private let rack: String?
    private let clock: any TimeSource
    private var topics: NameDictionary<Topic> = [:]
    private var lastTopic: Topic?
    private var random: SeededGenerator
    private var touched: [PartitionQueue] = []
    private var bufferedByteCount = 0
    private var roomWaiters: [(byteCount: Int, result: PendingResult<Void>)] = []
    private var freeBuilders: [RecordBatchBuilder] = []
    private var generation: UInt64 = 0
    /// Batches that are not done, by generation.
    private var unfinished: [UInt64: Int] = [:]
    private var flushWaiters: [(generation: UInt64, continuation: CheckedContinuation<Void, Never>)] = []
    /// The first failure of a record without a completion.
    private var unheardError: ClientError?
    private var isWakeDue = false
    private var isClosed = false
    /// Nil for a producer without transactions.
    private var transaction: TransactionStage?

    private enum TransactionStage { case idle, beginning, open, ending }

    /// Maximum of builders kept for reuse.
    private static let keptBuilders = 64

    init(_ configuration: ProducerConfiguration, _ clock: any TimeSource, seed: UInt64, rack: String? = nil) {
        self.rack = rack
        self.configuration = configuration
        self.clock = clock
        memory = BufferPool(
            limitByteCount: .max / 2, keptByteCount: min(configuration.bufferByteCount, 64 << 20))
        random = SeededGenerator(seed: seed)
        if configuration.transactionalID != nil { transaction = .idle }
    }

    // MARK: Callers

    /// Adds a record to a batch.
    /// - Parameter placed: gets the partition, under the lock and before the record is copied.
    /// - Returns: the result, and whether the lane must be woken.
    func append(
        topic name: String, partition: Int32?, key: RawSpan?, value: RawSpan?, headers: [RecordHeader],
        timestamp: Timestamp?, _ completion: DeliveryCompletion?, placed: (Int32) -> Void = { _ in }
    ) throws(ClientError) -> (result: EnqueueResult, wakes: Bool) {
        let bound = ProducerBatch.byteCountBound(key?.byteCount ?? 0, value?.byteCount ?? 0, headers)
        if bound + RecordBatchHeader.byteCount > configuration.requestByteCount + 4096 {
            throw .recordTooLarge(topic: name, byteCount: bound, limit: configuration.requestByteCount)
        }
        lock.acquire()
        defer { lock.release() }
        if isClosed { throw .closed }
        if let transaction, transaction != .open { throw Self.outsideTransaction }
        guard let topic = find(name) else { return (.topicUnknown, false) }
        if bufferedByteCount > 0 && bufferedByteCount + bound > configuration.bufferByteCount {
            return (.bufferFull, takeWake())
        }
        let queue: PartitionQueue
        if let partition {
            guard partition >= 0, Int(partition) < topic.queues.count else {
                throw .unknownPartition(
                    topic: name, partition: partition, reason: "it has \(topic.queues.count) partitions")
            }
            queue = topic.queues[Int(partition)]
        } else if let key {
            queue = topic.queues[Murmur2.partition(ofKey: key, partitionCount: topic.queues.count)]
        } else {
            queue = stickyQueue(topic, bound)
        }
        placed(queue.partition.partition)
        let isTouched = queue.isTouched
        let batch = openBatch(queue, bound)
        let byteCount = batch.append(
            key: key, value: value, headers: headers,
            timestamp: timestamp ?? Timestamp(clock.wallClockMilliseconds()), completion)
        let added = byteCount - batch.bufferedByteCount
        batch.bufferedByteCount += added
        bufferedByteCount += added
        if partition == nil && key == nil { topic.stickyByteCount += added }
        if byteCount >= configuration.batchByteCount { close(queue) }
        return (.queued, queue.isTouched && !isTouched ? takeWake() : false)
    }

    /// Adds an encoded batch after all records that the partition has.
    /// - Returns: the result, and whether the lane must be woken.
    func append(
        encoded bytes: BufferSlice, _ header: RecordBatchHeader, to partition: TopicPartition,
        _ completion: @escaping DeliveryCompletion
    ) throws(ClientError) -> (result: EnqueueResult, wakes: Bool) {
        lock.acquire()
        defer { lock.release() }
        if isClosed { throw .closed }
        if transaction != nil { throw Self.encodedInTransaction }
        guard let topic = find(partition.topic) else { return (.topicUnknown, false) }
        if bufferedByteCount > 0 && bufferedByteCount + bytes.byteCount > configuration.bufferByteCount {
            return (.bufferFull, takeWake())
        }
        guard partition.partition >= 0, Int(partition.partition) < topic.queues.count else {
            throw .unknownPartition(
                topic: partition.topic, partition: partition.partition,
                reason: "it has \(topic.queues.count) partitions")
        }
        let queue = topic.queues[Int(partition.partition)]
        close(queue)
        let batch = ProducerBatch(
            queue, encoded: bytes, header, created: clock.monotonicNanoseconds(), generation: generation)
        batch.completions = [ProducerBatch.Completion(index: 0, call: completion)]
        batch.bufferedByteCount = bytes.byteCount
        bufferedByteCount += bytes.byteCount
        unfinished[generation, default: 0] += 1
        queue.closed.append(batch)
        touch(queue)
        return (.queued, takeWake())
    }

    private func find(_ name: String) -> Topic? {
        if let lastTopic, lastTopic.name == name { return lastTopic }
        lastTopic = topics[name]
        return lastTopic
    }

    private func stickyQueue(_ topic: Topic, _ bound: Int) -> PartitionQueue {
        if topic.sticky < 0 || topic.sticky >= topic.queues.count || isDone(topic, bound) {
            let choices = topic.choices.count
            let next =
                choices > 0
                ? Int(topic.choices[Int(random.next() % UInt64(choices))])
                : Int(random.next() % UInt64(topic.queues.count))
            topic.sticky = next
            topic.stickyByteCount = 0
        }
        return topic.queues[topic.sticky]
    }

    /// Whether the sticky partition has got about one batch, so that the next record would begin another one.
    private func isDone(_ topic: Topic, _ bound: Int) -> Bool {
        guard let open = topic.queues[topic.sticky].open else {
            return topic.stickyByteCount >= configuration.batchByteCount / 2
        }
        return open.bufferedByteCount + bound > configuration.batchByteCount
            || topic.stickyByteCount >= 2 * configuration.batchByteCount
    }

    private func openBatch(_ queue: PartitionQueue, _ bound: Int) -> ProducerBatch {
        if let open = queue.open {
            if open.bufferedByteCount + bound <= configuration.batchByteCount { return open }
            close(queue)
        }
        let builder =
            freeBuilders.popLast()
            ?? RecordBatchBuilder(
                codec: configuration.codec, compressionLevel: configuration.compressionLevel)
        let batch = ProducerBatch(
            queue, builder, created: clock.monotonicNanoseconds(), generation: generation)
        if configuration.codec == .none
            && configuration.batchByteCount >= InPlaceRecords.smallestBatchByteCount
        {
            batch.inPlace = InPlaceRecords(
                memory, capacity: min(queue.lastByteCount, configuration.batchByteCount))
        }
        batch.bufferedByteCount = builder.byteCount
        bufferedByteCount += builder.byteCount
        unfinished[generation, default: 0] += 1
        queue.open = batch
        touch(queue)
        return batch
    }

    private func close(_ queue: PartitionQueue) {
        guard let open = takeOpen(queue) else { return }
        queue.closed.append(open)
        touch(queue)
    }

    private func takeOpen(_ queue: PartitionQueue) -> ProducerBatch? {
        guard let open = queue.open.take() else { return nil }
        queue.lastByteCount = open.bufferedByteCount
        queue.lastCompletionCount = open.completions.count
        return open
    }

    private func touch(_ queue: PartitionQueue) {
        // The lane knows a partition with a backlog, and could not send more if it were woken.
        if queue.isTouched || queue.closed.count > 1 { return }
        queue.isTouched = true
        touched.append(queue)
    }

    private func takeWake() -> Bool {
        if isWakeDue { return false }
        isWakeDue = true
        return true
    }

    private func locked<Value>(_ body: () -> Value) -> Value { lock.withLock(body) }

    /// The result comes when the buffer has room for a record of at most `byteCount` bytes.
    func room(_ byteCount: Int) -> PendingResult<Void> {
        let result = PendingResult<Void>()
        let isThere = locked {
            if isClosed || hasRoom(byteCount) { return true }
            roomWaiters.append((byteCount, result))
            return false
        }
        if isThere { result.finish(.success(())) }
        return result
    }

    /// Forgets a caller whose task was cancelled.
    func stopWaiting(for room: PendingResult<Void>) {
        locked { roomWaiters.removeAll { $0.result === room } }
    }

    var roomWaiterCount: Int { locked { roomWaiters.count } }

    /// Whether waiting callers may continue. Half of the buffer must be free, so that they are not woken for
    /// each batch, and there must be room for the record itself.
    private func hasRoom(_ byteCount: Int) -> Bool {
        if bufferedByteCount == 0 { return true }
        let limit = configuration.bufferByteCount
        return bufferedByteCount < limit / 2 && bufferedByteCount + byteCount <= limit
    }

    /// Closes all open batches, and resumes `continuation` when all batches up to now are done.
    func flush(_ continuation: CheckedContinuation<Void, Never>) {
        let isDone = locked {
            for topic in topics.values {
                for queue in topic.queues where queue.open != nil { close(queue) }
            }
            let flushed = generation
            generation += 1
            if unfinished.isEmpty { return true }
            flushWaiters.append((flushed, continuation))
            return false
        }
        if isDone { continuation.resume() }
    }

    /// Returns and forgets the first failure of a record without a completion.
    func takeUnheardError() -> ClientError? {
        locked {
            defer { unheardError = nil }
            return unheardError
        }
    }

    func stopAccepting() { locked { isClosed = true } }

    var isEmpty: Bool { locked { unfinished.isEmpty } }

    /// Nil for a topic whose metadata has not arrived.
    func partitions(of name: String) -> (count: Int32, available: [Int32])? {
        locked { find(name).map { (Int32($0.queues.count), $0.available) } }
    }

    func knows(_ name: String) -> Bool { locked { topics[name] != nil } }

    // MARK: Transactions

    private static let outsideTransaction = ClientError.configuration(
        setting: "send", value: "called outside of a transaction",
        reason: "a producer with a transactional ID sends records in withTransaction")
    private static let encodedInTransaction = ClientError.configuration(
        setting: "batch", value: "encoded already", reason: "a transaction numbers its batches itself")

    /// Reserves the producer for a transaction.
    func beginTransaction() throws(ClientError) {
        let isFirst = locked {
            if transaction != TransactionStage.idle { return false }
            transaction = .beginning
            return true
        }
        if !isFirst {
            throw .configuration(
                setting: "withTransaction", value: "called twice at once",
                reason: "a producer has one transaction at a time")
        }
    }

    /// Accepts records.
    func openTransaction() { locked { transaction = .open } }

    /// Refuses further records.
    func closeTransaction() { locked { transaction = .ending } }

    func endTransaction() { locked { transaction = .idle } }

    // MARK: The lane

    /// Takes over the metadata of a topic. The number of partitions never decreases.
    /// - Parameter racks: of the live brokers.
    func learn(_ description: TopicDescription, racks: [Int32: String]) {
        var near: [Int32] = []
        if let rack {
            for partition in description.partitions {
                guard let leader = partition.leader, let place = racks[leader] else { continue }
                if place == rack { near.append(partition.partition) }
            }
        }
        locked {
            let topic = topics[description.name] ?? Topic(description.name)
            var number = Int32(topic.queues.count)
            while number < (description.partitions.last.map { $0.partition + 1 } ?? 0) {
                topic.queues.append(
                    PartitionQueue(TopicPartition(topic: description.name, partition: number)))
                number += 1
            }
            topic.available = description.partitions.filter { $0.leader != nil }.map(\.partition)
            topic.choices = near.isEmpty ? topic.available : near
            // A slow producer would otherwise stay for long with a partition that has left the choices.
            if rack != nil, !topic.choices.contains(Int32(topic.sticky)) { topic.sticky = -1 }
            if !topic.queues.isEmpty { topics[description.name] = topic }
        }
    }

    /// The partitions with new records since the last call.
    func takeTouched(into list: inout [PartitionQueue]) {
        locked {
            isWakeDue = false
            for queue in touched {
                queue.isTouched = false
                list.append(queue)
            }
            touched.removeAll(keepingCapacity: true)
        }
    }

    /// When the first batch of a partition is due: 0 if it is closed, nil if there is none.
    func dueTime(_ queue: PartitionQueue) -> UInt64? {
        locked {
            if !queue.closed.isEmpty { return 0 }
            guard let open = queue.open else { return nil }
            // Callers that wait for room should not wait for the linger time as well.
            if !roomWaiters.isEmpty { return 0 }
            return open.created.adding(milliseconds: configuration.lingerMilliseconds)
        }
    }

    /// The creation time of the first batch of a partition.
    func oldestTime(_ queue: PartitionQueue) -> UInt64? {
        locked { (queue.closed.first ?? queue.open)?.created }
    }

    /// Takes the first batch of a partition, closing it if it is open.
    func removeFirstBatch(_ queue: PartitionQueue) -> ProducerBatch? {
        locked {
            // A slice keeps the elements that it has dropped.
            defer { if queue.closed.isEmpty { queue.closed = [] } }
            return queue.closed.popFirst() ?? takeOpen(queue)
        }
    }

    /// Keeps the memory of a builder whose records were encoded.
    func recycle(_ builder: RecordBatchBuilder) {
        var builder = builder
        builder.removeAll()
        locked { if freeBuilders.count < Self.keptBuilders { freeBuilders.append(builder) } }
    }

    /// Releases the memory of a batch that is done, and resumes callers that waited for it.
    /// - Parameter error: the failure of records without a completion.
    func finished(_ batch: ProducerBatch, _ error: ClientError?) {
        var admitted: [PendingResult<Void>] = []
        var resumed: [CheckedContinuation<Void, Never>] = []
        locked {
            bufferedByteCount -= batch.bufferedByteCount
            if let error { unheardError = error.reported(after: unheardError) }
            let left = (unfinished[batch.generation] ?? 1) - 1
            unfinished[batch.generation] = left > 0 ? left : nil
            admitted = roomWaiters.filter { hasRoom($0.byteCount) }.map(\.result)
            roomWaiters.removeAll { hasRoom($0.byteCount) }
            let oldest = unfinished.keys.min() ?? .max
            resumed += flushWaiters.filter { $0.generation < oldest }.map(\.continuation)
            flushWaiters.removeAll { $0.generation < oldest }
        }
        for result in admitted { result.finish(.success(())) }
        for continuation in resumed { continuation.resume() }
    }

    /// Stops accepting records.
    /// - Returns: the batches that were not taken.
    func close() -> [ProducerBatch] {
        locked {
            isClosed = true
            var left: [ProducerBatch] = []
            for topic in topics.values {
                for queue in topic.queues {
                    left += queue.closed
                    if let open = queue.open { left.append(open) }
                    queue.closed = []
                    queue.open = nil
                }
            }
            let resumed = roomWaiters
            roomWaiters = []
            for waiter in resumed { waiter.result.finish(.success(())) }
            return left
        }
    }
}

internal import Base
internal import KafkaProtocol
internal import NodeLinks
internal import RecordFormat
internal import SystemIO
internal import Transport

/// Sends a producer's batches, on the client's lane.
///
/// These rules keep the order and avoid duplicates. A batch gets its sequence number when it is first sent,
/// and keeps it. After a failure the partition waits until no request is in flight; then the failed batches
/// are sent again in the old order, one at a time. If a sequence number is missing for good, because a batch
/// timed out or was refused, the partition continues with a new producer epoch from 0. Batches that may have
/// been written fail in this case, because sending them again could duplicate them. Without idempotence they
/// fail at once.
final class ProduceSender: ClientMember, @unchecked Sendable {
    // @unchecked: everything that changes is touched on the client's lane only.

    let core: ClientCore
    let configuration: ProducerConfiguration
    let accumulator: RecordAccumulator
    private let compressor = Compressor()
    private var encodeWriter = ByteWriter()
    /// Partitions with batches that are not done.
    private var active: [PartitionQueue] = []
    private var inFlightByNode: [Int32: Int] = [:]
    private var identity: ProducerIdentity?
    /// Nil for a producer without transactions.
    let transactions: ProducerTransactions?
    /// When InitProducerId was sent; nil while none is in flight.
    private var identityAskedAt: UInt64?
    private var nextOrder: UInt64 = 0
    private var wakeTimer: TimerID?
    private var wakeAt = UInt64.max
    /// When the first batch times out, as of the last look at all partitions.
    private var expiryAt = UInt64.max
    private var backoff: Backoff
    private var isPumping = false
    private var isClosed = false

    init(_ core: ClientCore, _ configuration: ProducerConfiguration, _ accumulator: RecordAccumulator) {
        self.core = core
        self.configuration = configuration
        self.accumulator = accumulator
        backoff = core.makeBackoff()
        transactions = configuration.transactionalID.map {
            ProducerTransactions(core, id: $0, milliseconds: configuration.transactionMilliseconds)
        }
    }

    func start() {
        core.join(self)
        core.metadata.listen(self) { [weak self] in self?.metadataChanged() }
        transactions?.changed = { [weak self] in self?.pump() }
    }

    /// Takes over the identity for the next transaction.
    func setIdentity(_ identity: ProducerIdentity) { self.identity = identity }

    private func metadataChanged() {
        for (name, description) in core.metadata.topics where accumulator.knows(name) {
            accumulator.learn(description, racks: core.metadata.racks)
        }
        pump()
    }

    // MARK: Sending

    /// Sends all batches that are due and allowed.
    func pump() {
        // Requests with acks=0 complete while they are sent, which calls this method again.
        if isClosed || isPumping { return }
        isPumping = true
        defer { isPumping = false }
        var fresh: [PartitionQueue] = []
        accumulator.takeTouched(into: &fresh)
        for queue in fresh where !queue.isActive {
            queue.isActive = true
            active.append(queue)
        }
        var next = UInt64.max
        // What is left of a transaction that has failed is not sent.
        if let failure = transactions?.failure { failAll(failure) }
        if configuration.usesIdempotence && identity == nil {
            if !active.isEmpty { askForIdentity() }
            next = active.map { expire($0) }.min() ?? .max
        } else if isWaitingForAllBrokers {
            // With many partitions, a look at all of them for each new record would slow the responses
            // further.
            return arm(expiryAt)
        } else {
            while sendOne(&next) {}
        }
        active.removeAll { queue in
            let isIdle =
                queue.inFlight.isEmpty && queue.retries.isEmpty && accumulator.oldestTime(queue) == nil
            if isIdle {
                queue.isActive = false
                queue.failingSince = nil
            }
            return isIdle
        }
        arm(next)
    }

    /// Whether nothing can be sent, and nothing times out, before a response comes.
    private var isWaitingForAllBrokers: Bool {
        let brokers = core.metadata.brokers.keys
        return expiryAt != .max && core.lane.now < expiryAt && !brokers.isEmpty
            && brokers.allSatisfy { inFlightByNode[$0, default: 0] >= configuration.inFlightPerBroker }
    }

    private func arm(_ moment: UInt64) {
        if moment == .max || (wakeTimer != nil && wakeAt <= moment && wakeAt > core.lane.now) { return }
        if let wakeTimer { core.lane.cancel(wakeTimer) }
        wakeAt = moment
        let pause = max(moment.subtractingSaturated(core.lane.now).millisecondsRoundedUp, 1)
        wakeTimer = core.lane.schedule(afterMilliseconds: pause) { [weak self] in
            self?.wakeTimer = nil
            self?.pump()
        }
    }

    /// Sends at most one request to each broker.
    /// - Parameter next: lowered to the time of the next thing to do.
    /// - Returns: whether a request was sent.
    private func sendOne(_ next: inout UInt64) -> Bool {
        var byNode: [Int32: [ProducerBatch]] = [:]
        var byteCounts: [Int32: Int] = [:]
        var isLeaderMissing = false
        expiryAt = .max
        defer { next = min(next, expiryAt) }
        for queue in active {
            expiryAt = min(expiryAt, expire(queue))
            guard let due = sendableTime(queue) else { continue }
            if due > core.lane.now {
                next = min(next, due)
                continue
            }
            if let transactions, !transactions.covers(queue.partition) { continue }
            guard let leader = core.metadata.leader(of: queue.partition)?.leader,
                let connection = core.connection(leader)
            else {
                isLeaderMissing = true
                noteMissingLeader(queue)
                expiryAt = min(expiryAt, expire(queue))
                continue
            }
            if connection.isThrottled {
                // Batches keep growing in the meantime.
                next = min(next, connection.throttleEnd)
                continue
            }
            if inFlightByNode[leader, default: 0] >= configuration.inFlightPerBroker { continue }
            if isChoked(leader) {
                next = min(next, core.lane.moment(afterMilliseconds: 1))
                continue
            }
            let taken = byteCounts[leader, default: 0]
            if taken > 0 && taken + configuration.batchByteCount > configuration.requestByteCount { continue }
            guard let batch = takeFirst(queue) else { continue }
            byNode[leader, default: []].append(batch)
            byteCounts[leader] = taken + batch.byteCount
        }
        if isLeaderMissing { core.metadata.markStale() }
        for (node, batches) in byNode { send(batches, to: node) }
        return !byNode.isEmpty
    }

    /// Whether too many bytes wait for a connection. Only needed with acks=0: otherwise the number of
    /// requests in flight limits them.
    private func isChoked(_ node: Int32) -> Bool {
        if configuration.acknowledgement != .none { return false }
        return (core.connection(node)?.pendingByteCount ?? 0) >= Self.unsentByteCount
    }

    /// Bytes that may wait for the socket with acks=0, enough to keep a connection busy.
    private static let unsentByteCount = 4 << 20

    /// When the next batch of a partition may be sent; nil if there is none, or if a response must come
    /// first.
    private func sendableTime(_ queue: PartitionQueue) -> UInt64? {
        if queue.hasGap && !queue.inFlight.isEmpty { return nil }
        if queue.isReplaying { return nil }
        if !queue.retries.isEmpty { return queue.inFlight.isEmpty ? queue.retryAt : nil }
        guard let due = accumulator.dueTime(queue) else { return nil }
        return max(due, queue.retryAt)
    }

    private func takeFirst(_ queue: PartitionQueue) -> ProducerBatch? {
        if queue.hasGap { closeGap(queue) }
        // After the last epoch a new producer ID is needed, which was requested.
        if configuration.usesIdempotence && identity == nil { return nil }
        let batch: ProducerBatch
        if !queue.retries.isEmpty {
            batch = queue.retries.removeFirst()
            queue.isReplaying = true
        } else if let taken = accumulator.removeFirstBatch(queue) {
            batch = taken
            batch.order = nextOrder
            nextOrder += 1
        } else {
            return nil
        }
        number(batch, queue)
        if !encode(batch) { return nil }
        return batch
    }

    /// Assigns sequence numbers to a batch.
    private func number(_ batch: ProducerBatch, _ queue: PartitionQueue) {
        guard let identity, batch.identity == nil else { return }
        if queue.identity == nil || (queue.identity != identity && queue.inFlight.isEmpty) {
            queue.identity = identity
            queue.nextSequence = SequenceNumber(0)
        }
        batch.identity = queue.identity
        batch.baseSequence = queue.nextSequence
        queue.nextSequence = queue.nextSequence.advanced(by: batch.recordCount)
        if let bytes = batch.bytes, let known = batch.identity {
            var span = bytes.buffer.mutableBytes(bytes.range)
            RecordBatch.assign(
                producerID: known.id, producerEpoch: known.epoch, baseSequence: batch.baseSequence, in: &span)
        }
    }

    /// Encodes a batch unless that was done before.
    private func encode(_ batch: ProducerBatch) -> Bool {
        if batch.bytes != nil { return true }
        if let records = batch.inPlace.take() {
            batch.bytes = records.finish(
                batch.identity, batch.baseSequence, isTransactional: transactions != nil,
                scratch: &encodeWriter)
            return true
        }
        batch.builder.producerID = batch.identity?.id ?? .none
        batch.builder.producerEpoch = batch.identity?.epoch ?? .none
        batch.builder.baseSequence = batch.baseSequence
        batch.builder.isTransactional = transactions != nil
        encodeWriter.removeAll()
        do {
            try batch.builder.finish(compressor: compressor, into: &encodeWriter)
        } catch {
            fail(batch, .compression(batch.queue.partition, error))
            return false
        }
        let count = encodeWriter.byteCount
        batch.reportCompression(byteCount: count, to: core.configuration.observer)
        let buffer = accumulator.memory.acquire(byteCount: count) ?? IOBuffer(byteCount: count)
        buffer.copy(encodeWriter.bytes.span.bytes, to: 0)
        batch.bytes = BufferSlice(buffer, 0..<count)
        accumulator.recycle(batch.builder)
        batch.builder = RecordBatchBuilder()
        return true
    }

    private func send(_ batches: [ProducerBatch], to node: Int32) {
        guard let connection = core.connection(node) else { return batches.forEach { requeue($0, nil) } }
        var topics: [String: [ProduceRequest.PartitionProduceData]] = [:]
        var pieces: [BufferSlice] = []
        for batch in batches {
            guard let bytes = batch.bytes else { continue }
            topics[batch.queue.partition.topic, default: []].append(
                ProduceRequest.PartitionProduceData(
                    index: batch.queue.partition.partition,
                    records: .external(position: pieces.count, byteCount: bytes.byteCount)))
            pieces.append(bytes)
            batch.sentAt = core.lane.now
            batch.topicID = core.metadata.topics[batch.queue.partition.topic]?.id ?? .none
            batch.queue.inFlight.append(batch)
        }
        let data = topics.map { name, partitions in
            ProduceRequest.TopicProduceData(
                name: name, topicID: core.metadata.topics[name]?.id ?? .none, partitionData: partitions)
        }
        let request = ProduceRequest(
            transactionalID: transactions?.id, acks: configuration.acknowledgement.rawValue,
            timeoutMilliseconds: Int32(clamping: core.configuration.requestMilliseconds), topicData: data)
        // Version 13 and later use topic IDs instead of names.
        var newest: Int16 = data.contains { $0.topicID == .none } ? 12 : ProduceRequest.versions.upperBound
        if transactions != nil { newest = ProducerTransactions.newestProduceVersion }
        inFlightByNode[node, default: 0] += 1
        var sent: (() -> Void)?
        if configuration.acknowledgement == .none {
            sent = { self.answered(batches, by: node, nil) }
        }
        // `self` is captured strongly, so that the batches are completed even if the producer is gone.
        core.send(
            request, to: connection, versions: 3...newest, pieces: pieces,
            isRepeatable: configuration.usesIdempotence || configuration.allowsDuplicates, sent: sent
        ) { self.answered(batches, by: node, $0) }
    }

    // MARK: Responses

    /// - Parameter result: nil for a request without a response.
    private func answered(
        _ batches: [ProducerBatch], by node: Int32, _ result: Result<Answer<ProduceResponse>, ClientError>?
    ) {
        inFlightByNode[node, default: 1] -= 1
        for batch in batches {
            batch.queue.inFlight.removeAll { $0 === batch }
            batch.queue.isReplaying = false
        }
        let open = batches.filter { !$0.isSettled }
        switch result {
        case nil:
            for batch in open { succeed(batch, nil) }
        case .success(let answer):
            var next = 0
            for batch in open { settle(batch, answer, &next) }
        case .failure(let error):
            for batch in open {
                // With acks=0 a request that was sent has succeeded.
                if error.mayFollowRequest && configuration.acknowledgement != .none {
                    batch.mayBeWritten = true
                }
                if error.isRetriable { requeue(batch, error) } else { fail(batch, error) }
            }
            if error.isRetriable { core.metadata.markStale() }
        }
        pump()
    }

    private func settle(_ batch: ProducerBatch, _ answer: Answer<ProduceResponse>, _ next: inout Int) {
        let partition = batch.queue.partition
        guard let found = answer.result(of: batch, &next) else {
            batch.mayBeWritten = true
            return fail(
                batch,
                .malformed(
                    node: answer.node, api: .produce, reason: "\(partition) is missing in the response"))
        }
        if found.errorCode == .none || found.errorCode == .duplicateSequenceNumber {
            return succeed(batch, found)
        }
        if found.errorCode.mayFollowAppend(configuration.acknowledgement) { batch.mayBeWritten = true }
        let words = found.errorMessage ?? found.recordErrors.first?.batchIndexErrorMessage
        let error = ClientError.refused(
            broker: answer.node, api: .produce, subject: "records to \(partition)", code: found.errorCode,
            message: words)
        switch found.errorCode {
        case .outOfOrderSequenceNumber where batch.queue.hasOlder(than: batch):
            // An earlier batch failed, and is sent again first.
            requeue(batch, error)
        case .outOfOrderSequenceNumber, .unknownProducerID, .invalidProducerEpoch:
            // The broker has lost the state of the producer, which continues with a new epoch.
            if batch.identity == nil || batch.isNumbered || transactions != nil { return fail(batch, error) }
            batch.queue.hasGap = true
            requeue(batch, error)
        default:
            if !found.errorCode.isRetriable { return fail(batch, error) }
            core.metadata.markStale()
            let hint = LeaderHint(found, partition, answer.body.nodeEndpoints)
            requeue(batch, error, isAtOnce: hint.map { core.metadata.applyLeaderHint($0) } ?? false)
        }
    }

    private func succeed(_ batch: ProducerBatch, _ found: ProduceResponse.PartitionProduceResponse?) {
        let offset = found.flatMap { $0.baseOffset.rawValue < 0 ? nil : $0.baseOffset }
        let time = found.flatMap { $0.logAppendTimeMilliseconds < 0 ? nil : $0.logAppendTimeMilliseconds }
        batch.queue.backoff = nil
        batch.queue.failingSince = nil
        observe(batch, nil)
        batch.complete(.success((offset, time.map { Timestamp($0) })))
        accumulator.finished(batch, nil)
    }

    private func observe(_ batch: ProducerBatch, _ error: ClientError?) {
        core.configuration.observer?.recordsDelivered(
            to: batch.queue.partition, count: Int(batch.recordCount), byteCount: batch.byteCount,
            nanoseconds: core.lane.now - min(batch.created, core.lane.now), error: error)
    }

    /// Sends a batch again after a pause.
    /// - Parameter isAtOnce: without the pause, because the new leader is known.
    private func requeue(_ batch: ProducerBatch, _ error: ClientError?, isAtOnce: Bool = false) {
        // A closed sender does not send it again.
        if isClosed { return fail(batch, .closed) }
        if let error, batch.mayBeWritten, batch.identity == nil, !configuration.allowsDuplicates {
            return fail(batch, error)
        }
        batch.lastError = error
        let queue = batch.queue
        queue.retry(batch)
        if let error, !isAtOnce { noteFailure(queue, error, since: batch.sentAt) }
        // Batches that failed together count as one failure.
        if !isAtOnce && queue.retryAt <= core.lane.now {
            var backoff = queue.backoff ?? core.makeBackoff()
            queue.retryAt = core.lane.moment(afterMilliseconds: core.pause(&backoff))
            queue.backoff = backoff
        }
        if !queue.isActive {
            queue.isActive = true
            active.append(queue)
        }
    }

    /// Ends a batch. If it may be in the log the error says so, whatever the last attempt has returned.
    func fail(_ batch: ProducerBatch, _ cause: ClientError) {
        var error = cause
        // The records of a transaction are aborted with it.
        if batch.mayBeWritten && !cause.mayBeWritten && transactions == nil {
            error = .uncertain(batch.queue.partition, lastError: cause.fact)
        }
        if batch.identity != nil { batch.queue.hasGap = true }
        transactions?.fail(error)
        observe(batch, error)
        let isUnheard = batch.hasUnheardRecords
        batch.complete(.failure(error))
        accumulator.finished(batch, isUnheard ? error : nil)
    }

    // MARK: Identity

    private func askForIdentity() {
        if identityAskedAt != nil { return }
        identityAskedAt = core.lane.now
        core.call(InitProducerIDRequest.newProducer, to: .any, refusal: InitProducerIDRequest.refusal) {
            [weak self] result in self?.learnIdentity(result)
        }
    }

    private func learnIdentity(_ result: Result<Answer<InitProducerIDResponse>, ClientError>) {
        let start = identityAskedAt ?? core.lane.now
        identityAskedAt = nil
        if isClosed { return }
        switch result {
        case .success(let answer) where answer.body.errorCode == .none:
            identity = ProducerIdentity(id: answer.body.producerID, epoch: answer.body.producerEpoch)
        case .success(let answer):
            failAll(
                .refused(
                    broker: answer.node, api: .initProducerID, subject: "a producer",
                    code: answer.body.errorCode, message: nil))
        case .failure(let error):
            if !error.isRetriable { failAll(error) }
            for queue in active { noteFailure(queue, error, since: start) }
        }
        pump()
    }

    /// Continues after a missing sequence number, once no batch of the partition is in flight: with a new
    /// producer epoch, whose sequence numbers begin at 0.
    private func closeGap(_ queue: PartitionQueue) {
        queue.hasGap = false
        guard let known = queue.identity else { return }
        if identity == known {
            if known.epoch.rawValue < Int16.max {
                identity = ProducerIdentity(id: known.id, epoch: ProducerEpoch(known.epoch.rawValue + 1))
            } else {
                identity = nil
                askForIdentity()
            }
        }
        let waiting = queue.retries
        queue.retries = []
        queue.identity = nil
        for batch in waiting {
            if batch.isNumbered {
                // The broker refuses it, because the batch before it is missing.
                queue.retries.append(batch)
            } else if batch.mayBeWritten {
                fail(batch, .uncertain(queue.partition, lastError: batch.lastError?.fact))
                queue.hasGap = false
            } else {
                batch.identity = nil
                batch.baseSequence = .none
                queue.retries.append(batch)
            }
        }
    }

    private func failAll(_ error: ClientError) {
        for queue in active {
            for batch in queue.retries { fail(batch, error) }
            queue.retries = []
            while let batch = accumulator.removeFirstBatch(queue) { fail(batch, error) }
        }
    }

    // MARK: The end

    func clientClosed() {
        if isClosed { return }
        isClosed = true
        for queue in active {
            for batch in queue.retries { fail(batch, .closed) }
            queue.retries = []
        }
        for batch in accumulator.close() { fail(batch, .closed) }
        transactions?.close()
        core.metadata.stopListening(self)
    }
}

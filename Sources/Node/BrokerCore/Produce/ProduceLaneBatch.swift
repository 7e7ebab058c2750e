internal import Base
internal import Coordinators
internal import KafkaProtocol
internal import LogStorage
internal import RecordFormat
internal import Replication
internal import SystemIO

/// The parts of a produce request that belong to one lane, which appends them and waits for their
/// acknowledgements. The object is reused for later requests, see `RequestMemory`.
final class ProduceLaneBatch: ProduceWaiter, @unchecked Sendable {
    // @unchecked: from `start` until `report` only the owner's lane uses `produce` and `parts`, and only the
    // connection's lane ever uses `link`. The owner must not touch the object after `report`: it may serve
    // the next request by then.

    /// The values of one request that the owner's lane works with. `begin` replaces them together, so none is
    /// left from the previous request.
    private struct Produce {
        var options = ProduceOptions()
        /// The parts that wait for an acknowledgement, a coordinator, another broker or disk space.
        var waitingCount = 0
        /// The request has timed out.
        var isCancelled = false
        var appendTime: UInt64 = 0
        var storeTime: UInt64?
        var isRelayed = false
        /// What is left of the work with codecs that the lane does for this request.
        var codecBudget = CodecWork.laneBudget
    }

    /// The values of one request that the connection's lane uses while the owner works. `retire` replaces
    /// them together.
    struct Link {
        /// The request's batch for another lane.
        var next: ProduceLaneBatch?
        /// Whether the owner has reported, so that the answers may be read.
        var isFinished = false
        /// The index of the part that `takeAnswer` returns next.
        fileprivate var nextAnswer = 0
    }

    /// The approximate size of the object without its parts.
    private static let memoryByteCount = 176

    /// The lane of the connection.
    private let home: BrokerLane
    private let homeService: ProduceService
    /// The lane of the partitions.
    let owner: BrokerLane
    /// The owner's verifier of transactions, looked up once.
    private let verifier: TransactionVerifier
    private let awaitingRoom: AppendsAwaitingRoom
    private let codecQueue: CodecQueue
    private let refused: RefusedBatches
    /// Nil between requests. Not part of `produce`, because both lanes read it while the owner changes that.
    private var operation: ProduceOperation?
    private var produce = Produce()
    var link = Link()
    /// In the order of the request. Empty between requests; keeps its memory.
    private var parts: [ProducePart] = []

    /// When the parts were appended, on the owner's clock.
    var appendTime: UInt64 { produce.appendTime }
    /// When this broker had stored the last part, if it then had to wait for followers.
    var storeTime: UInt64? { produce.storeTime }
    /// Whether a part has waited in a topic that is replicated through a bucket.
    var isRelayed: Bool { produce.isRelayed }

    init(home: BrokerLane, owner: BrokerLane) {
        self.home = home
        homeService = home.service(ProduceService.self)
        self.owner = owner
        verifier = owner.service(ProduceService.self).verifier
        awaitingRoom = owner.service(ProduceService.self).awaitingRoom
        codecQueue = owner.service(ProduceService.self).codecQueue
        refused = owner.service(ProduceService.self).refused
    }

    /// Begins to serve a request.
    func begin(_ operation: ProduceOperation, _ options: ProduceOptions) {
        self.operation = operation
        produce = Produce(options: options)
    }

    /// Returns the finished batch to the memory of the connection's lane, which calls this.
    func retire() {
        operation = nil
        link = Link()
        parts.clearForReuse()
        homeService.batches[owner.index].keep(
            self, byteCount: Self.memoryByteCount + parts.reservedByteCount)
    }

    @inline(__always)
    func add(
        _ number: Int, _ partition: TopicPartition, _ topicID: TopicID, _ records: consuming BufferSlice?
    ) {
        parts.append(.new(number, partition, topicID, records))
    }

    /// The producer ID and sequence numbers of the record batch that was added last.
    var lastSequences: BatchSequences? { parts[parts.count - 1].sequences }

    /// Keeps the part that was added last from being appended.
    func refuseLast(_ refusal: ProduceAnswer) { parts[parts.count - 1].setAnswer(refusal) }

    /// Appends all parts, here or on the owner's lane.
    /// - Returns: false if that lane has stopped; the parts then get NOT_LEADER_OR_FOLLOWER.
    func start() -> Bool {
        if owner === home {
            run()
            return true
        }
        // A transactional append may have to ask its coordinator, which takes too long for a visit.
        let isShort = produce.options.transactionalID.isEmpty
        if owner.core.lane.submit(from: home.core.lane, mayVisit: isShort, { [self] in runOnOwner() }) {
            return true
        }
        for index in parts.indices { parts[index].setAnswer(ProduceAnswer(.notLeaderOrFollower)) }
        return false
    }

    private func runOnOwner() {
        owner.quotas.count(for: operation?.context.caller, run)
    }

    private func run() {
        produce.appendTime = owner.core.lane.now
        // Count the loop itself: an append can acknowledge earlier parts, which must not report early.
        produce.waitingCount += 1
        for index in parts.indices where !parts[index].isAnswered {
            if let gate = owner.hooks.records { admit(index, through: gate) } else { append(index) }
        }
        verifier.ask()
        finishOne()
    }

    private func finishOne() {
        produce.waitingCount -= 1
        if produce.waitingCount == 0 { report() }
    }

    private func admit(_ index: Int, through gate: any RecordGate) {
        guard let records = parts[index].records, !gate.admits(records, to: parts[index].partition) else {
            return append(index)
        }
        let resume = postpone(index)
        gate.examine(records, for: parts[index].partition) { [self] in
            produce.isCancelled
        } done: { [self] refusal in
            guard let refusal else { return resume() }
            refuse(records, index, refusal)
            finishOne()
        }
    }

    /// A transactional batch is refused after its coordinator's confirmation, as the log would refuse it. The
    /// producer's next batch waits for that too, and librdkafka hangs if their answers come apart.
    private func refuse(_ records: BufferSlice, _ index: Int, _ refusal: ProduceAnswer) {
        guard refusal.error == .invalidRecord, let header = Self.transactionalHeader(of: records),
            let leader = try? owner.core.leader(of: parts[index].partition)
        else { return setFailure(refusal, index) }
        confirm(records, header, index, leader, refusal: refusal)
        verifier.ask()
    }

    private func append(_ index: Int) {
        if codecQueue.holds(parts[index].partition) && !parts[index].hasPassedCodecQueue {
            return awaitCodecs(index)
        }
        if !owner.incoming.isEmpty && owner.incoming.holds(.write, of: parts[index].partition) {
            return owner.incoming.hold(.write, of: parts[index].partition, postpone(index))
        }
        // A former leader must not acknowledge records, and a new one must not refuse only the first batch.
        if owner.hasQueuedRoles { owner.roles.queue.expedite(parts[index].partition) }
        if owner.handover.isActive && owner.handover.isHeld(parts[index].partition) {
            return owner.handover.hold(parts[index].partition, postpone(index))
        }
        let leader: LeaderReplica
        do { leader = try owner.core.leader(of: parts[index].partition) } catch {
            return fail(index, error, parts[index].takeRecords())
        }
        if owner.handover.awaitsElection(leader) {
            return owner.handover.hold(parts[index].partition, postpone(index))
        }
        if let records = parts[index].records, leader.log.mayNeedCodec(records),
            !parts[index].hasPassedCodecQueue,
            prepare(index, for: leader.log) != nil
        {
            return awaitCodecs(index)
        }
        // The part gives up its reference: the log keeps the buffer for as long as it needs it.
        let records = parts[index].takeRecords()
        do throws(ReplicaError) {
            let asked = parts[index].topicID
            if asked != .none && leader.topicID != asked {
                return setFailure(ProduceAnswer(.unknownTopicID), index)
            }
            guard let records else { throw .log(parts[index].partition, .emptyAppend) }
            if let header = Self.transactionalHeader(of: records) {
                return confirm(records, header, index, leader)
            }
            if produce.options.version < 7, RecordBatchHeader.codec(of: records.bytes) == .zstd {
                return parts[index].setAnswer(ProduceAnswer(.unsupportedCompressionType, Self.zstdRefusal))
            }
            try append(records, index, leader, AppendOptions(mayDelaySync: produce.options.isBulk))
        } catch {
            fail(index, error, records)
        }
    }

    private func fail(_ index: Int, _ error: ReplicaError, _ records: BufferSlice?) {
        if owner.handover.isActive, case .notLeader = error, forward(records, index) { return }
        var answer = ProduceAnswer(error, in: records)
        var followsGap = answer.error == .outOfOrderSequenceNumber
        if case .log(_, .producer(.unknownPredecessor)) = error, let batch = parts[index].sequences {
            refused.noteBeginning(batch, of: parts[index].partition, on: produce.options.connectionNumber)
            followsGap = true
        }
        if followsGap, let earlier = parts[index].errorBefore, RefusedBatches.passesOn(earlier) {
            answer = ProduceAnswer(
                earlier, "the producer's previous batch has failed, and must be sent first")
        }
        answer.isBeforeAppend = answer.error == .notLeaderOrFollower
        setFailure(answer, index)
    }

    private func setFailure(_ answer: ProduceAnswer, _ index: Int) {
        parts[index].setAnswer(answer)
        if let batch = parts[index].sequences {
            refused.note(batch, of: parts[index].partition, answer.error)
        }
    }

    /// Consumers of the same age as such a producer could not read zstd (KIP-110).
    private static let zstdRefusal =
        "zstd needs version 7 of Produce; update the client, or use another codec"

    private func append(
        _ records: BufferSlice, _ index: Int, _ leader: LeaderReplica, _ appendOptions: AppendOptions
    ) throws(ReplicaError) {
        // Duplicates, and batches that the log refuses, have crossed the network too.
        owner.core.metrics.rackTraffic.add(
            records.byteCount, .produced, produce.options.rack, topic: leader.topicNumber)
        var appendOptions = appendOptions
        appendOptions.mayFollowGap = mayFollowGap(index, leader)
        appendOptions.verdict = parts[index].prepared?.verdict
        if !awaitingRoom.contains(parts[index].partition), try store(records, index, leader, appendOptions) {
            return
        }
        awaitRoom(records, index, leader, appendOptions)
    }

    /// Whether the part may be the first batch of a producer that the log does not know, whatever its
    /// sequence number. Also sets its `errorBefore`. See `RefusedBatches`.
    @inline(__always)
    private func mayFollowGap(_ index: Int, _ leader: LeaderReplica) -> Bool {
        if !refused.isEmpty, let batch = parts[index].sequences {
            let isRetry = refused.takeBeginning(
                batch, of: parts[index].partition, on: produce.options.connectionNumber)
            parts[index].errorBefore = refused.takeError(before: batch, of: parts[index].partition)
            if parts[index].errorBefore != nil { return false }
            if isRetry { return true }
        }
        return produce.appendTime
            >= leader.electionTime.adding(milliseconds: RefusedBatches.newLeaderMilliseconds)
    }

    @inline(never)
    private func awaitRoom(
        _ records: BufferSlice, _ index: Int, _ leader: LeaderReplica, _ appendOptions: AppendOptions
    ) {
        let (partition, topicID) = (leader.partition, leader.topicID)
        produce.waitingCount += 1
        awaitingRoom.add(partition) { [self] in
            if produce.isCancelled {
                setFailure(ProduceAnswer(.requestTimedOut), index)
                return true
            }
            do throws(ReplicaError) {
                let leader = try owner.core.leader(of: partition)
                guard leader.topicID == topicID else { throw .unknownPartition(partition) }
                guard try store(records, index, leader, appendOptions) else { return false }
            } catch {
                fail(index, error, records)
            }
            finishOne()
            return true
        }
    }

    /// - Returns: false if the records have to wait until deleted topics have given way, or for file work.
    @inline(__always)
    private func store(
        _ records: BufferSlice, _ index: Int, _ leader: LeaderReplica, _ appendOptions: AppendOptions
    ) throws(ReplicaError) -> Bool {
        var mustWait: Bool { awaitingRoom.mayWait && leader.log.directory.awaitsRoom }
        if mustWait { return false }
        let appended: LeaderReplica.Appended
        do {
            appended = try leader.append(
                parts[index].prepared?.recompressed ?? records, acks: produce.options.acks,
                options: appendOptions, waiter: self, part: index)
        } catch {
            if case .log(_, .awaitsFileWork) = error, !awaitingRoom.hasEnded {
                awaitingRoom.watch(leader.log)
                return false
            }
            guard case .log(_, .noSpace) = error, mustWait else { throw error }
            return false
        }
        parts[index].prepared = nil
        parts[index].setAnswer(ProduceAnswer(appended.result, logStartOffset: leader.log.earliestOffset))
        if !appended.result.isDuplicate {
            owner.core.metrics.noteAppend(
                topic: leader.topicNumber,
                recordCount: Int(appended.result.lastOffset - appended.result.firstOffset) + 1,
                byteCount: records.byteCount, RecordBatchHeader.codec(of: records.bytes) ?? .none)
        }
        if !appended.isAcknowledged {
            parts[index].isWaiting = true
            if leader.assignment.isRelayed { produce.isRelayed = true }
            produce.waitingCount += 1
        }
        return true
    }

    // MARK: Compressed records

    /// Does the part's work with codecs, if the request's budget covers it.
    /// - Returns: the work, if it needs a worker.
    @inline(never)
    private func prepare(_ index: Int, for log: PartitionLog) -> CodecWork? {
        guard let records = parts[index].records, let work = log.codecWork(for: records) else { return nil }
        let prepared = work.run(onLaneOf: log, budget: &produce.codecBudget)
        parts[index].prepared = prepared
        return prepared == nil ? work : nil
    }

    @inline(never)
    private func awaitCodecs(_ index: Int) {
        let (partition, resume) = (parts[index].partition, postpone(index))
        let entry = CodecQueue.Entry { [self] in
            guard !produce.isCancelled, let leader = try? owner.core.leader(of: partition) else { return nil }
            return prepare(index, for: leader.log)
        } done: { [self] prepared in
            if let prepared { parts[index].prepared = prepared }
            parts[index].hasPassedCodecQueue = true
            resume()
        }
        codecQueue.add(entry, for: partition)
    }

    // MARK: Partitions that move to this lane, or to other brokers

    /// - Returns: what appends the part later.
    private func postpone(_ index: Int) -> () -> Void {
        produce.waitingCount += 1
        return { [self] in
            if produce.isCancelled {
                setFailure(ProduceAnswer(.requestTimedOut), index)
            } else {
                append(index)
            }
            verifier.ask()
            finishOne()
        }
    }

    /// - Returns: false if the client has to find the leader itself: there is none, or the client could not
    ///   be told of it.
    private func forward(_ records: BufferSlice?, _ index: Int) -> Bool {
        guard let records, produce.options.acks != .none,
            produce.options.version >= ProduceOperation.hintVersion,
            operation?.context.caller.nodeID == nil
        else { return false }
        produce.waitingCount += 1
        let forwarded = ForwardedRecords(
            partition: parts[index].partition, records: records, acks: produce.options.acks,
            transactionalID: produce.options.transactionalID, version: produce.options.version,
            milliseconds: produce.options.timeoutMilliseconds)
        let isSent = owner.handover.forward(forwarded) { [self] answer in
            parts[index].setAnswer(answer)
            finishOne()
        }
        if !isSent { produce.waitingCount -= 1 }
        return isSent
    }

    // MARK: Records of transactions

    /// Nil if the records are not transactional, or malformed, which the append then reports.
    private static func transactionalHeader(of records: BufferSlice) -> RecordBatchHeader? {
        guard RecordBatchHeader.isTransactional(records.bytes) else { return nil }
        return try? RecordBatchHeader(parsing: records.bytes)
    }

    /// Appends once the coordinator of the transaction has confirmed that the partition is part of it.
    private func confirm(
        _ records: BufferSlice, _ header: RecordBatchHeader, _ index: Int, _ leader: LeaderReplica,
        refusal: ProduceAnswer? = nil
    ) {
        let partition = parts[index].partition
        let append = TransactionalAppend(
            partition: partition, transactionalID: produce.options.transactionalID,
            producer: CoordinatorProducer(id: header.producerID, epoch: header.producerEpoch),
            sequence: header.baseSequence,
            transactionVersion: TransactionVersion(produceVersion: produce.options.version))
        produce.waitingCount += 1
        verifier.confirm(append, at: leader) { [self] confirmation in
            defer { finishOne() }
            // The request has timed out, and the client will retry it.
            if produce.isCancelled { return setFailure(ProduceAnswer(.requestTimedOut), index) }
            switch confirmation {
            case .refused(let code): setFailure(ProduceAnswer(code), index)
            case .confirmed(let requirement):
                if let refusal { return parts[index].setAnswer(refusal) }
                do throws(ReplicaError) {
                    try self.append(
                        records, index, try owner.core.leader(of: partition),
                        AppendOptions(verification: requirement))
                } catch {
                    fail(index, error, records)
                }
            }
        }
    }

    func appendStored(part: Int) { produce.storeTime = owner.core.lane.now }

    func appendFinished(part: Int, error: ReplicaError?) {
        if produce.isCancelled || !parts[part].isWaiting { return }
        parts[part].isWaiting = false
        // During a handover `acks=1` waits for the in-sync replicas, however few they are.
        if produce.options.acks == .leader, case .notEnoughReplicasAfterAppend? = error { return finishOne() }
        // The append succeeded, but syncing or replicating it has failed.
        if let error { setFailure(ProduceAnswer(afterAppend: error, acks: produce.options.acks), part) }
        finishOne()
    }

    private func report() {
        if home === owner { return finish() }
        _ = home.core.lane.submit(from: owner.core.lane, mayVisit: true) { [self] in finish() }
    }

    private func finish() { operation?.finish(self) }

    /// Stops waiting, because the request has timed out. Called on the connection's lane.
    func abandon() {
        owner.perform(from: home) { [self] _ in cancel() }
    }

    private func cancel() {
        if produce.isCancelled { return }
        produce.isCancelled = true
        for part in parts where part.isWaiting {
            if let leader = try? owner.core.leader(of: part.partition) { leader.cancel(self) }
        }
    }

    /// Whether this broker has appended every part itself. Valid once the owner has reported.
    var isAcknowledged: Bool {
        for index in parts.indices {
            if parts[index].answer.error != .none || parts[index].answer.isForwarded { return false }
        }
        return true
    }

    /// The answer of a part; nil if another lane has the part. Must be called with rising numbers.
    func takeAnswer(of number: Int) -> ProduceAnswer? {
        guard link.nextAnswer < parts.count, parts[link.nextAnswer].number == number else { return nil }
        defer { link.nextAnswer += 1 }
        return parts[link.nextAnswer].answer
    }
}

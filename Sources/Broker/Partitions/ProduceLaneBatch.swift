internal import Base
internal import Coordinators
internal import KafkaProtocol
internal import LogStorage
internal import RecordFormat
internal import Replication
internal import SystemIO

/// The parts of a produce request that belong to one lane: appended there, and waited for there.
final class ProduceLaneBatch: ProduceWaiter, @unchecked Sendable {
    // @unchecked: goes to the owner's lane with `start` and comes back with `ProduceOperation.finish`;
    // between the two only the owner's lane touches it, but for what is the operation's. That lane must not
    // touch it after `report`: it may serve the next request by then.

    /// About the memory that one takes without its parts.
    private static let memoryByteCount = 160

    /// The lane of the connection.
    private let home: BrokerLane
    let owner: BrokerLane
    /// The owner's, looked up once.
    private let verifier: TransactionVerifier
    /// The operation's: its group for another lane.
    var next: ProduceLaneBatch?
    /// Nil between requests.
    private var operation: ProduceOperation?
    private var terms = ProduceOptions()
    /// In the order of the request.
    private var parts: [ProducePart] = []
    private var waitingCount = 0
    private var isCancelled = false
    /// Where `takeAnswer` goes on.
    private var nextAnswer = 0
    /// The operation's: whether the answers may be looked at.
    var isFinished = false
    /// When the appends were made, on the owner's clock; and when this broker had stored the last of them, if
    /// followers were waited for then.
    private(set) var appendTime: UInt64 = 0
    private(set) var storeTime: UInt64?

    init(home: BrokerLane, owner: BrokerLane) {
        self.home = home
        self.owner = owner
        verifier = owner.service(TransactionService.self).verifier
    }

    /// Takes the parts of a request from now on.
    func begin(_ operation: ProduceOperation, _ terms: ProduceOptions) {
        self.operation = operation
        self.terms = terms
        nextAnswer = 0
        isFinished = false
        storeTime = nil
    }

    /// Leaves the finished group to a later request. On the operation's lane.
    func retire() {
        operation = nil
        next = nil
        parts.clearForReuse()
        home.memory.produceGroups[owner.index].keep(
            self, byteCount: Self.memoryByteCount + parts.reservedByteCount)
    }

    /// - Parameter refusal: why the batch is not appended.
    @inline(__always)
    func add(_ part: consuming ProducePart, refusal: ProduceAnswer?) {
        parts.append(part)
        if let refusal { parts[parts.count - 1].take(refusal) }
    }

    /// Appends all parts, here or on the owner's lane.
    /// - Returns: false when that has ended, as the node stops; the parts are answered so.
    func start() -> Bool {
        if owner === home {
            run()
            return true
        }
        // What the coordinator of a transaction is asked takes its time.
        let isShort = terms.transactionalID.isEmpty
        if owner.core.lane.submit(from: home.core.lane, mayVisit: isShort, { [self] in runOnOwner() }) {
            return true
        }
        for index in parts.indices { parts[index].take(ProduceAnswer(.notLeaderOrFollower)) }
        return false
    }

    private func runOnOwner() {
        owner.logLane.isQueueAway = owner.core.lane.isVisited
        owner.quotas.count(for: operation?.context.caller, run)
    }

    private func run() {
        appendTime = owner.core.lane.now
        // An append may finish earlier ones: they must not take themselves for the last.
        waitingCount += 1
        for index in parts.indices where !parts[index].isAnswered { append(index) }
        verifier.ask()
        finishOne()
    }

    private func finishOne() {
        waitingCount -= 1
        if waitingCount == 0 { report() }
    }

    private func append(_ index: Int) {
        if owner.handover.isActive && owner.handover.isHeld(parts[index].partition) { return hold(index) }
        // Whoever appends holds the bytes for as long as they are needed.
        let records = parts[index].takeRecords()
        do throws(ReplicaError) {
            let leader = try owner.core.leader(of: parts[index].partition)
            let asked = parts[index].topicID
            if asked != .none && leader.topicID != asked {
                return parts[index].take(ProduceAnswer(.unknownTopicID))
            }
            guard let records else { throw .log(parts[index].partition, .emptyAppend) }
            if let header = Self.transactionalHeader(of: records) {
                return confirm(records, header, index, leader)
            }
            if terms.version < 7, RecordBatchHeader.codec(of: records.bytes) == .zstd {
                return parts[index].take(ProduceAnswer(.unsupportedCompressionType, Self.zstdRefusal))
            }
            if terms.isStreamed { owner.pacer.noteStreamedAppend() }
            try append(records, index, leader, AppendOptions(mayDelaySync: terms.isStreamed))
        } catch {
            fail(index, error, records)
        }
    }

    private func fail(_ index: Int, _ error: ReplicaError, _ records: BufferSlice?) {
        if owner.handover.isActive, case .notLeader = error, forward(records, index) { return }
        var answer = ProduceAnswer(error, in: records)
        answer.isBeforeAppend = answer.error == .notLeaderOrFollower
        parts[index].take(answer)
    }

    /// Consumers as old as the producer could not read it (KIP-110).
    private static let zstdRefusal =
        "zstd needs version 7 of Produce; update the client, or use another codec"

    private func append(
        _ records: BufferSlice, _ index: Int, _ leader: LeaderReplica, _ appendOptions: AppendOptions
    ) throws(ReplicaError) {
        let appended = try leader.append(
            records, acks: terms.acks, terms: appendOptions, waiter: self, part: index)
        parts[index].take(ProduceAnswer(appended.result, logStartOffset: leader.log.logStartOffset))
        if !appended.result.isDuplicate {
            owner.core.metrics.noteAppend(
                topic: leader.topicNumber,
                recordCount: Int(appended.result.lastOffset - appended.result.firstOffset) + 1,
                byteCount: records.byteCount, RecordBatchHeader.codec(of: records.bytes) ?? .none)
        }
        if !appended.isAcknowledged {
            parts[index].isWaiting = true
            waitingCount += 1
        }
    }

    // MARK: Handover to other brokers

    private func hold(_ index: Int) {
        waitingCount += 1
        owner.handover.hold(parts[index].partition) { [self] in
            if !isCancelled { append(index) }
            finishOne()
        }
    }

    /// - Returns: false if the client has to find the leader itself: there is none, or the client could not
    ///   be told of it.
    private func forward(_ records: BufferSlice?, _ index: Int) -> Bool {
        guard let records, terms.acks != .none, terms.version >= ProduceOperation.hintVersion,
            operation?.context.caller.nodeID == nil
        else { return false }
        waitingCount += 1
        let forwarded = ForwardedRecords(
            partition: parts[index].partition, records: records, acks: terms.acks,
            transactionalID: terms.transactionalID, version: terms.version,
            milliseconds: terms.timeoutMilliseconds)
        let isSent = owner.handover.forward(forwarded) { [self] answer in
            parts[index].take(answer)
            finishOne()
        }
        if !isSent { waitingCount -= 1 }
        return isSent
    }

    // MARK: Records of transactions

    /// Nil where the records are of no transaction, or cannot be read, which the log finds out.
    private static func transactionalHeader(of records: BufferSlice) -> RecordBatchHeader? {
        guard RecordBatchHeader.isTransactional(records.bytes) else { return nil }
        return try? RecordBatchHeader(parsing: records.bytes)
    }

    /// Appends once the coordinator of the transaction has confirmed that the partition is part of it.
    private func confirm(
        _ records: BufferSlice, _ header: RecordBatchHeader, _ index: Int, _ leader: LeaderReplica
    ) {
        let partition = parts[index].partition
        let append = TransactionalAppend(
            partition: partition, transactionalID: terms.transactionalID,
            producer: CoordinatorProducer(id: header.producerID, epoch: header.producerEpoch),
            sequence: header.baseSequence,
            speech: TransactionVersion(produceVersion: terms.version))
        waitingCount += 1
        verifier.confirm(append, at: leader) { [self] confirmation in
            defer { finishOne() }
            // Nobody waits any more; a client that hears nothing sends it again.
            if isCancelled { return parts[index].take(ProduceAnswer(.requestTimedOut)) }
            switch confirmation {
            case .refused(let code): parts[index].take(ProduceAnswer(code))
            case .confirmed(let requirement):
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

    func appendStored(part: Int) { storeTime = owner.core.lane.now }

    func appendFinished(part: Int, error: ReplicaError?) {
        if isCancelled || !parts[part].isWaiting { return }
        parts[part].isWaiting = false
        // Appended, and lost later.
        if let error { parts[part].take(ProduceAnswer(error)) }
        finishOne()
    }

    private func report() {
        if home === owner { return finish() }
        _ = home.core.lane.submit(from: owner.core.lane, mayVisit: true) { [self] in finish() }
    }

    private func finish() { operation?.finish(self) }

    /// Nobody waits any more. On the operation's lane.
    func abandon() {
        owner.perform(from: home) { [self] _ in cancel() }
    }

    private func cancel() {
        if isCancelled { return }
        isCancelled = true
        for part in parts where part.isWaiting {
            if let leader = try? owner.core.leader(of: part.partition) { leader.cancel(self) }
        }
    }

    /// Whether every part was appended, and here.
    var isAcknowledged: Bool {
        guard isFinished else { return false }
        for index in parts.indices {
            if parts[index].answer.error != .none || parts[index].answer.isForwarded { return false }
        }
        return true
    }

    /// The answer of a part, when it is one of these. To be asked for with numbers that rise.
    func takeAnswer(of number: Int) -> ProduceAnswer? {
        guard nextAnswer < parts.count, parts[nextAnswer].number == number else { return nil }
        defer { nextAnswer += 1 }
        return parts[nextAnswer].answer
    }
}

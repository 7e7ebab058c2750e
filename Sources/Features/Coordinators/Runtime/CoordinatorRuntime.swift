internal import Base
public import KafkaProtocol
public import RecordFormat

/// Runs a coordinator's state machine on one partition of the coordinator's internal topic. Each request or
/// timer goes through these steps:
///
/// 1. The state machine produces records and responses.
/// 2. The records are appended to the log as a batch, and applied to the machine's state.
/// 3. The high watermark passes the records, which commits them.
/// 4. The responses are sent, in log order.
///
/// A response without records of its own also waits for earlier uncommitted records, because it may reflect
/// them. So no client sees state that a crash could undo.
///
/// Some responses may be sent only if this broker is still the partition's leader. To prove that, the runtime
/// appends a no-op record after the request has arrived, and waits for its commit. Only one such "proof of
/// leadership" is uncommitted at a time. All responses that need a proof in the meantime share the next one.
///
/// Call the runtime only on the lane (thread) that owns the partition. A runtime can be discarded at any
/// time, because a new one reloads the state from the log.
public final class CoordinatorRuntime<Machine: CoordinatorMachine> {
    /// The type of the state machine's requests.
    public typealias Request = Machine.Request
    /// The type of the state machine's responses.
    public typealias Response = Machine.Request.Response

    /// The stage of the runtime's life cycle, which determines whether it serves requests.
    public enum Stage: Hashable, Sendable {
        /// The log is being replayed. Requests get COORDINATOR_LOAD_IN_PROGRESS.
        case loading
        case active
        /// The runtime has stopped, and refuses every request with this error code.
        case ended(ErrorCode)
    }

    private struct Waiting {
        let request: Request
        let reply: (Response) -> Void
    }

    private struct Held {
        let endOffset: Offset
        /// The time, in monotonic milliseconds, at which the waiting requests fail if the log is still not
        /// committed up to `endOffset`.
        let deadline: Int64?
        var answers: [(token: ReplyToken, response: Response)]
        let orders: [Machine.Order]
    }

    public let machine: Machine
    public let log: any CoordinatorLog
    public private(set) var stage = Stage.loading
    /// Runs a task that the state machine hands to the broker, such as writing transaction markers. Called
    /// once the records that were written before or with the task are committed.
    public var carryOutOrder: (Machine.Order) -> Void = { _ in }
    /// The requests that have no response yet, keyed by the handle that identifies each to the state machine.
    private var waiting: [ReplyToken: Waiting] = [:]
    /// A queue of responses that wait for records to be committed, in log order. The queue begins at index
    /// `firstHeld`; the entries before that have already been sent.
    private var held: [Held] = []
    private var firstHeld = 0
    /// How many entries at the front of the queue of waiting responses (`held`, from `firstHeld`) have timed
    /// out.
    private var timedOutCount = 0
    /// The offset after the last record that was appended or replayed.
    private var endOffset = Offset.zero
    private var nextToken: UInt64 = 0
    /// The timers fired and the records written so far.
    private var stepCount = 0
    /// The last no-op record that was appended to prove that this broker is still the leader: the offset
    /// after the record, and the time by which it must be committed.
    private var lastProof: (endOffset: Offset, deadline: Int64?)?
    /// The next no-op record to append as proof that this broker is still the leader, together with the
    /// responses that wait for its commit.
    private var nextProof: Machine.Effects?

    /// The batch size limit, in bytes of keys and values. Records that need not be written atomically are
    /// split into several batches to stay within it.
    private let batchByteCount: Int
    private let commitMilliseconds: Int64?

    /// Creates a runtime in the loading stage.
    /// - Parameter commitMilliseconds: how long a response may wait for its commit; nil for no limit.
    public init(
        machine: Machine, log: any CoordinatorLog, batchByteCount: Int = 512 << 10,
        commitMilliseconds: Int64? = nil
    ) {
        self.commitMilliseconds = commitMilliseconds
        self.machine = machine
        self.log = log
        self.batchByteCount = batchByteCount
    }

    /// The number of requests that have no response yet.
    public var waitingCount: Int { waiting.count }

    /// The work done so far, in items that take a few microseconds each.
    public var workCount: Int { stepCount + machine.workCount }

    // MARK: Loading

    /// Starts serving requests, after the log has been replayed up to `endOffset`.
    public func activate(endOffset: Offset, _ now: CoordinatorMoment) {
        guard stage == .loading else { return }
        stage = .active
        self.endOffset = endOffset
        var effects = Machine.Effects()
        machine.loaded(now, &effects)
        carryOut(effects, now)
    }

    // MARK: Requests

    /// Passes a request to the state machine, or refuses it if the runtime is not active.
    /// - Parameters:
    ///   - random: 128 random bits for unique names, such as member IDs.
    ///   - reply: called once with the response, now or later.
    public func submit(
        _ request: Request, random: UniqueID, _ now: CoordinatorMoment, reply: @escaping (Response) -> Void
    ) {
        switch stage {
        case .loading: return reply(request.refusal(.coordinatorLoadInProgress))
        case .ended(let code): return reply(request.refusal(code))
        case .active: break
        }
        let token = ReplyToken(nextToken)
        nextToken += 1
        waiting[token] = Waiting(request: request, reply: reply)
        var effects = Machine.Effects()
        machine.handle(request, token, random: random, now, &effects)
        carryOut(effects, now)
    }

    // MARK: Time

    /// When `fireTimers` must next be called, in monotonic milliseconds; nil if there is no timer.
    public var nextDeadline: Int64? {
        guard stage == .active else { return nil }
        // A no-op record that proves leadership is waiting to be appended. It is due immediately, unless the
        // previous such record is still uncommitted. In that case `commitDeadline` provides the wake-up.
        if nextProof != nil && !isProving { return .min }
        guard let commitDeadline else { return machine.nextDeadline }
        return min(commitDeadline, machine.nextDeadline ?? .max)
    }

    private var commitDeadline: Int64? {
        firstHeld + timedOutCount < held.count ? held[firstHeld + timedOutCount].deadline : nil
    }

    /// Does all work that is due. Fails requests whose records were not committed in time, appends a waiting
    /// no-op record that proves leadership, and fires the state machine's timers.
    /// - Parameter workLimit: once `workCount` has grown by this, the rest stays due for the next call.
    public func fireTimers(_ now: CoordinatorMoment, workLimit: Int = .max) {
        refuseOverdue(now)
        continueProofs(now)
        let start = workCount
        while stage == .active, workCount - start < workLimit {
            stepCount += 1
            var effects = Machine.Effects()
            if !machine.expire(now, &effects) { return }
            carryOut(effects, now)
        }
    }

    /// Fails the requests whose records were not committed in time. The records stay in the log and may still
    /// be committed, as if the response had been lost. As in Kafka, the error is COORDINATOR_NOT_AVAILABLE,
    /// so that clients find the coordinator again and retry.
    private func refuseOverdue(_ now: CoordinatorMoment) {
        while let deadline = commitDeadline, deadline <= now.monotonicMilliseconds {
            let answers = exchange(&held[firstHeld + timedOutCount].answers, with: [])
            timedOutCount += 1
            for answer in answers { refuse(answer.token, .coordinatorNotAvailable) }
        }
    }

    // MARK: The log

    private func carryOut(_ effects: Machine.Effects, _ now: CoordinatorMoment) {
        guard effects.records.isEmpty else { return write(effects, now) }
        guard let proof = proofOfLeadership(for: effects) else { return hold(effects, now) }
        var next = nextProof.take() ?? Machine.Effects()
        next.records = [proof]
        next.answers += effects.answers
        next.orders += effects.orders
        nextProof = next
        continueProofs(now)
    }

    private func write(_ effects: Machine.Effects, _ now: CoordinatorMoment) {
        do throws(CoordinatorLogError) {
            try append(effects, now)
            hold(effects, now)
        } catch {
            for answer in effects.answers { refuse(answer.token, error.code) }
            guard stage == .active else { return }
            var next = Machine.Effects()
            machine.refused(effects.records, now, &next)
            invariant(next.records.isEmpty, "records that say that records were refused")
            hold(next, now)
        }
    }

    /// Returns a no-op record whose commit proves that this broker is still the leader, if a response in
    /// `effects` needs that proof; otherwise nil. The commit of an earlier record would not prove it, because
    /// followers may have acknowledged that record before a new leader was elected.
    private func proofOfLeadership(for effects: Machine.Effects) -> Machine.Record? {
        for answer in effects.answers {
            guard let request = waiting[answer.token]?.request else { continue }
            if let proof = machine.proofOfLeadership(for: answer.response, to: request) {
                return log.isReplicated ? proof : nil
            }
        }
        return nil
    }

    private var isProving: Bool { lastProof.map { log.highWatermark < $0.endOffset } ?? false }

    /// Appends the next no-op record that proves leadership, once the previous such record is committed. If
    /// the previous record was not committed in time, fails the requests that wait for the next one.
    private func continueProofs(_ now: CoordinatorMoment) {
        guard stage == .active, nextProof != nil else { return }
        if !isProving, let next = nextProof.take() {
            let start = endOffset
            write(next, now)
            if endOffset > start { lastProof = (endOffset, held.last?.deadline) }
        } else if let deadline = lastProof?.deadline, deadline <= now.monotonicMilliseconds {
            let answers = nextProof?.answers ?? []
            nextProof?.answers = []
            for answer in answers { refuse(answer.token, .coordinatorNotAvailable) }
        }
    }

    private func append(_ effects: Machine.Effects, _ now: CoordinatorMoment) throws(CoordinatorLogError) {
        let timestamp = now.recordTimestamp
        var first = 0
        while first < effects.records.count {
            var batch: [CoordinatorRecordBytes] = []
            var byteCount = 0
            let kind = effects.records[first].batchKind
            while first + batch.count < effects.records.count,
                effects.records[first + batch.count].batchKind == kind
            {
                let record: CoordinatorRecordBytes
                do {
                    record = try effects.records[first + batch.count].encoded()
                } catch {
                    throw .tooLarge
                }
                let size = record.key.count + (record.value?.count ?? 0)
                if !effects.isAtomic && !batch.isEmpty && byteCount + size > batchByteCount { break }
                byteCount += size
                batch.append(record)
            }
            endOffset = try log.append(batch, kind, at: timestamp)
            machine.appended(Array(effects.records[first..<(first + batch.count)]), now)
            first += batch.count
            stepCount += batch.count
        }
    }

    /// Sends the responses, and starts the state machine's tasks, whose records are now committed. Call this
    /// method when the high watermark advances.
    public func advance() {
        if stage != .active { return }
        let committed = log.highWatermark
        while firstHeld < held.count, held[firstHeld].endOffset <= committed {
            let next = held[firstHeld]
            firstHeld += 1
            timedOutCount = max(timedOutCount - 1, 0)
            if firstHeld == held.count {
                held.removeAll(keepingCapacity: true)
                firstHeld = 0
            } else if firstHeld >= 64, firstHeld * 2 >= held.count {
                held.removeFirst(firstHeld)
                firstHeld = 0
            }
            release(next.answers, next.orders)
        }
    }

    private func hold(_ effects: Machine.Effects, _ now: CoordinatorMoment) {
        let (answers, orders) = (effects.answers, effects.orders)
        if answers.isEmpty && orders.isEmpty { return }
        if firstHeld == held.count && log.highWatermark >= endOffset { return release(answers, orders) }
        let deadline = commitMilliseconds.map { now.deadline(after: $0) }
        held.append(Held(endOffset: endOffset, deadline: deadline, answers: answers, orders: orders))
    }

    private func release(_ answers: [(token: ReplyToken, response: Response)], _ orders: [Machine.Order]) {
        for answer in answers {
            // The callback for an earlier response may have called `end`, which answers all waiting requests.
            guard stage == .active else { return }
            guard let one = waiting.removeValue(forKey: answer.token) else {
                invariantFailed("a request that was answered twice, or never made")
            }
            one.reply(answer.response)
        }
        for order in orders where stage == .active { carryOutOrder(order) }
    }

    private func refuse(_ token: ReplyToken, _ code: ErrorCode) {
        // A failed append may have led to a call of `end`, which has then already answered this request.
        guard stage == .active else { return }
        guard let one = waiting.removeValue(forKey: token) else {
            invariantFailed("a request that was answered twice, or never made")
        }
        one.reply(one.request.refusal(code))
    }

    // MARK: End

    /// Stops the runtime, because this broker is no longer the leader or appended records were lost. All
    /// waiting requests fail with `code`, in order of arrival. All later requests fail with it too.
    public func end(_ code: ErrorCode) {
        if case .ended = stage { return }
        stage = .ended(code)
        held = []
        firstHeld = 0
        timedOutCount = 0
        let all = waiting.sorted { $0.key.rawValue < $1.key.rawValue }
        waiting = [:]
        for (_, one) in all { one.reply(one.request.refusal(code)) }
    }
}

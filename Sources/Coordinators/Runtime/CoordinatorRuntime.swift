internal import Base
public import KafkaProtocol
public import RecordFormat

/// Runs a coordinator's state machine on the log of one partition of the coordinator's topic:
///
///     request, timer      the state machine produces records and responses
///     append              the records are appended as a batch, and applied to the machine's state
///     commit              the high watermark passes the records
///     release             the responses are sent, in log order
///
/// A response without records of its own also waits for earlier uncommitted records, because it may reflect
/// them. So no client sees state that a crash could undo.
///
/// Some responses need a proof of leadership: the commit of a record appended after their request arrived.
/// One proof is in flight at a time, and all responses that arise meanwhile share the next one.
///
/// Must be called on the lane that owns the partition. A runtime can be discarded at any time, because a new
/// one reloads the state from the log.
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
        /// When the requests time out if the records are still uncommitted, in monotonic milliseconds.
        let deadline: Int64?
        var answers: [(token: ReplyToken, response: Response)]
        let orders: [Machine.Order]
    }

    public let machine: Machine
    public let log: any CoordinatorLog
    public private(set) var stage = Stage.loading
    /// Executes an order of the state machine. Called once all records up to the order are committed.
    public var carryOutOrder: (Machine.Order) -> Void = { _ in }
    /// The requests that have no response yet, by reply token.
    private var waiting: [ReplyToken: Waiting] = [:]
    /// The responses that wait for a commit, in log order. Entries before `firstHeld` are already released.
    private var held: [Held] = []
    private var firstHeld = 0
    /// The number of entries in `held`, starting at `firstHeld`, whose requests have timed out.
    private var timedOutCount = 0
    /// The offset after the last record that was appended or replayed.
    private var endOffset = Offset.zero
    private var nextToken: UInt64 = 0
    /// The end offset and commit deadline of the last proof of leadership (a no-op record) that was appended.
    private var lastProof: (endOffset: Offset, deadline: Int64?)?
    /// The next proof of leadership to append, with the responses that wait for it.
    private var nextProof: Machine.Effects?

    /// The size of keys and values at which records that need not be atomic are split into another batch.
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
        // A queued proof is due at once unless one is in flight, whose deadline `commitDeadline` covers.
        if nextProof != nil && !isProving { return .min }
        guard let commitDeadline else { return machine.nextDeadline }
        return min(commitDeadline, machine.nextDeadline ?? .max)
    }

    private var commitDeadline: Int64? {
        firstHeld + timedOutCount < held.count ? held[firstHeld + timedOutCount].deadline : nil
    }

    /// Handles everything that is due: commit time-outs, proofs of leadership and the machine's timers.
    public func fireTimers(_ now: CoordinatorMoment) {
        refuseOverdue(now)
        continueProofs(now)
        while stage == .active {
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

    /// The no-op record that must be committed before these responses are sent; nil if none is needed.
    /// Earlier records do not prove leadership: followers may have acknowledged them before a new leader was
    /// elected.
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

    /// Appends the next proof of leadership once the previous one is committed. If the previous one has timed
    /// out, fails the requests that wait for the next.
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
        let timestamp = Timestamp(now.wallClockMilliseconds)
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
        }
    }

    /// Releases the responses and orders whose records are committed. Call it when the high watermark moves.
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
            // A reply callback may have ended the runtime, which has then answered all waiting requests.
            guard stage == .active else { return }
            guard let one = waiting.removeValue(forKey: answer.token) else {
                invariantFailed("a request that was answered twice, or never made")
            }
            one.reply(answer.response)
        }
        for order in orders where stage == .active { carryOutOrder(order) }
    }

    private func refuse(_ token: ReplyToken, _ code: ErrorCode) {
        // A failed append may already have ended the runtime, which has then answered this request.
        guard stage == .active else { return }
        guard let one = waiting.removeValue(forKey: token) else {
            invariantFailed("a request that was answered twice, or never made")
        }
        one.reply(one.request.refusal(code))
    }

    // MARK: End

    /// Stops the runtime, because the leadership or appended records were lost. All waiting requests get
    /// `code` in order of arrival, and so do all later requests.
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

internal import Base
public import KafkaProtocol
public import RecordFormat

/// The transaction coordinator's state machine for one partition of `__transaction_state`.
public final class TransactionMachine: CoordinatorMachine {
    /// The requests that the transaction coordinator handles.
    public typealias Request = TransactionRequest
    /// The records that the transaction coordinator writes to `__transaction_state`.
    public typealias Record = TransactionRecord
    /// The task that the transaction coordinator hands to the broker: writing a transaction's markers.
    public typealias Order = MarkerOrder

    struct Entry {
        var transaction: Transaction
        /// The partitions that still lack the marker of a prepared commit or abort.
        var unmarked: Set<TopicPartition> = []
        /// When the ongoing transaction began, in monotonic milliseconds. Nil without one, and while loading.
        var began: Int64?

        /// For how long the latest transaction has existed; nil before the first one.
        func age(_ now: CoordinatorMoment) -> Int64? {
            if let began { return now.monotonicMilliseconds.subtractingSaturated(began) }
            return transaction.startTimestamp >= 0 ? now.age(of: transaction.startTimestamp) : nil
        }
    }

    /// The coordinator's settings. They may change at any time.
    public var settings: TransactionSettings
    private(set) var entries: NameDictionary<Entry> = [:]
    /// The transactional IDs with an ongoing transaction.
    private var open: NameSet = []
    private var deadlines = DeadlineQueue<TransactionTimer>()
    /// Transactional IDs that the periodic checks have found and that are not handled yet. `overdue` lists
    /// IDs whose transaction has timed out. `silent` lists IDs that have been unused for so long that they
    /// expire.
    private var overdue: [String] = []
    private var silent: [String] = []
    /// The requests that wait for a transaction's markers, by transactional ID, in order of arrival.
    var parkedRequests: NameDictionary<[ParkableRequest]> = [:]
    /// Requests that waited for a transaction's markers and can now be handled. They are stored in reverse
    /// order, so the last element runs next.
    private var resumed: [ParkableRequest] = []
    public private(set) var workCount = 0

    public init(_ settings: TransactionSettings) { self.settings = settings }

    /// How many transactional IDs there are.
    public var count: Int { entries.count }

    // MARK: Records

    public func replay(
        key: RawSpan, value: RawSpan?, by producer: CoordinatorProducer?, at timestamp: Timestamp
    ) throws(ProtocolError) {
        switch try TransactionRecord(key: key, value: value) {
        case .state(let transaction): applyTransaction(transaction, began: nil)
        case .forgotten(let id): forget(id)
        case nil: break
        }
    }

    public func replayMarker(by producer: CoordinatorProducer, isCommit: Bool) {}

    public func appended(_ records: [TransactionRecord], _ now: CoordinatorMoment) {
        for record in records {
            switch record {
            case .state(let transaction):
                let began = entries[transaction.id]?.began ?? now.monotonicMilliseconds
                applyTransaction(transaction, began: transaction.state == .ongoing ? began : nil)
            case .forgotten(let id): forget(id)
            }
        }
    }

    private func applyTransaction(_ transaction: Transaction, began: Int64?) {
        entries[transaction.id] = Entry(
            transaction: transaction, unmarked: transaction.state.isPrepared ? transaction.partitions : [],
            began: began)
        if transaction.state == .ongoing {
            open.insert(transaction.id)
        } else {
            open.remove(transaction.id)
        }
        if !transaction.state.isPrepared, let waiting = parkedRequests.removeValue(forKey: transaction.id) {
            resumed.insert(contentsOf: waiting.reversed(), at: 0)
        }
    }

    private func forget(_ id: String) {
        entries[id] = nil
        open.remove(id)
    }

    public func refused(_ records: [TransactionRecord], _ now: CoordinatorMoment, _ effects: inout Effects) {
        for record in records {
            guard case .state(let transaction) = record,
                entries[transaction.id]?.transaction.state.isPrepared == true
            else { continue }
            deadlines.add(.completion(transaction.id), at: now.deadline(after: settings.retry))
        }
    }

    // MARK: Requests

    public func isCostly(_ request: TransactionRequest) -> Bool { false }

    public func handle(
        _ request: TransactionRequest, _ token: ReplyToken, random: UniqueID, _ now: CoordinatorMoment,
        _ effects: inout Effects
    ) {
        let deadline = now.deadline(after: settings.markerWaitMilliseconds)
        serve(ParkableRequest(request: request, token: token, deadline: deadline), now, &effects)
    }

    private func serve(_ one: ParkableRequest, _ now: CoordinatorMoment, _ effects: inout Effects) {
        let response = decide(one.request, now, &effects)
        if response.isConcurrent && park(one, now) { return }
        effects.answer(one.token, response)
    }

    /// Returns a no-op record that must be committed before `response` is sent, or nil if none is needed. The
    /// commit proves that this broker is still the coordinator. The record is a tombstone for the empty
    /// transactional ID, which no producer has.
    ///
    /// The proof is needed for errors, because most are fatal for a producer, and for InitProducerId and
    /// EndTxn results, because a producer treats them as final. It is not needed to confirm that partitions
    /// are in a transaction, where it would cost a write each time.
    public func proofOfLeadership(
        for response: TransactionResponse, to request: TransactionRequest
    ) -> TransactionRecord? {
        let isFinal: Bool =
            switch response {
            case .begun, .ended: true
            case .partitions(let codes): codes.contains { $0 != .none }
            case .producerIDNeeded, .marked, .described, .listed: false
            }
        return isFinal && !response.isConcurrent ? .forgotten("") : nil
    }

    private func decide(
        _ request: TransactionRequest, _ now: CoordinatorMoment, _ effects: inout Effects
    ) -> TransactionResponse {
        switch request {
        case .begin(let request, let fresh): return begin(request, fresh, now, &effects)
        case .add(let what, let version): return .partitions(add(what, version, now, &effects))
        case .verify(let what): return .partitions(verify(what))
        case .end(let request, let version, let fresh): return end(request, version, fresh, now, &effects)
        case .marked(let id, let producer, let partitions):
            marked(id, producer, partitions, now, &effects)
            return .marked
        case .describe(let id): return .described(describe(id))
        case .list(let filter): return .listed(TransactionListing(entries: entries, filter: filter, now: now))
        }
    }

    // MARK: Outcomes

    /// Writes the PrepareCommit or PrepareAbort record, and asks the broker to write the transaction markers.
    /// The markers are sent only after the record is committed. Otherwise a crash could leave markers in the
    /// partitions for an outcome that the coordinator's log does not have.
    func decide(_ prepared: Transaction, _ now: CoordinatorMoment, _ effects: inout Effects) {
        effects.records.append(.state(prepared))
        if prepared.partitions.isEmpty {
            effects.records.append(.state(prepared.completed(now)))
        } else {
            effects.orders.append(MarkerOrder(prepared))
        }
    }

    private func marked(
        _ id: String, _ producer: CoordinatorProducer, _ partitions: [TopicPartition],
        _ now: CoordinatorMoment,
        _ effects: inout Effects
    ) {
        guard let entry = entries[id], entry.transaction.state.isPrepared,
            entry.transaction.producer == producer, !entry.unmarked.isEmpty
        else { return }
        entries[id]?.unmarked.subtract(partitions)
        completeIfMarked(id, now, &effects)
    }

    private func completeIfMarked(_ id: String, _ now: CoordinatorMoment, _ effects: inout Effects) {
        guard let entry = entries[id], entry.transaction.state.isPrepared, entry.unmarked.isEmpty else {
            return
        }
        effects.records.append(.state(entry.transaction.completed(now)))
    }

    // MARK: Time

    enum TransactionTimer {
        case timeouts
        case expiration
        case completion(String)
        case markerWaitTimeout(String)
    }

    func schedule(_ timer: TransactionTimer, at deadline: Int64) { deadlines.add(timer, at: deadline) }

    public func loaded(_ now: CoordinatorMoment, _ effects: inout Effects) {
        workCount += entries.count
        for id in open {
            guard let start = entries[id]?.transaction.startTimestamp else { continue }
            // Only the wall clock tells how much of the time-out has passed. If the start lies in the future,
            // the time-out begins now. A clock that is ahead of the others does not shorten it.
            entries[id]?.began = now.monotonicMilliseconds.subtractingSaturated(
                max(now.leastAge(of: start), 0))
        }
        let prepared = entries.filter { $0.value.transaction.state.isPrepared }
        for (id, entry) in prepared.sorted(by: { $0.key < $1.key }) {
            // The log does not say which markers were written before the restart, so write all of them again.
            if entry.unmarked.isEmpty {
                deadlines.add(.completion(id), at: now.monotonicMilliseconds)
            } else {
                effects.orders.append(MarkerOrder(entry.transaction))
            }
        }
        deadlines.add(.timeouts, at: now.deadline(after: settings.timeoutCheck))
        deadlines.add(.expiration, at: now.deadline(after: settings.expirationCheck))
    }

    public var nextDeadline: Int64? {
        resumed.isEmpty && overdue.isEmpty && silent.isEmpty ? deadlines.first : .min
    }

    public func expire(_ now: CoordinatorMoment, _ effects: inout Effects) -> Bool {
        if let next = resumed.popLast() {
            serve(next, now, &effects)
            return true
        }
        if let id = overdue.popLast() {
            if let entry = entries[id], isOverdue(entry, now) {
                decide(entry.transaction.fenced(now), now, &effects)
            }
            return true
        }
        // Timers come first, because the removal of expired IDs can take many turns.
        guard let due = deadlines.takeDue(now.monotonicMilliseconds) else {
            guard let id = silent.popLast() else { return false }
            if let transaction = entries[id]?.transaction, isSilent(transaction, now) {
                effects.records.append(.forgotten(id))
            }
            return true
        }
        switch due.element {
        case .completion(let id): completeIfMarked(id, now, &effects)
        case .markerWaitTimeout(let id): refuseExpiredRequests(id, now, &effects)
        case .timeouts:
            workCount += open.count
            overdue = open.filter { entries[$0].map { isOverdue($0, now) } ?? false }.sorted(
                by: >)
            deadlines.add(.timeouts, at: now.deadline(after: settings.timeoutCheck))
        case .expiration:
            if silent.isEmpty {
                workCount += entries.count
                silent = entries.compactMap { isSilent($0.value.transaction, now) ? $0.key : nil }.sorted(
                    by: >)
            }
            deadlines.add(.expiration, at: now.deadline(after: settings.expirationCheck))
        }
        return true
    }

    private func isOverdue(_ entry: Entry, _ now: CoordinatorMoment) -> Bool {
        entry.transaction.state == .ongoing
            && entry.age(now) ?? 0 >= Int64(entry.transaction.timeoutMilliseconds)
    }

    private func isSilent(_ transaction: Transaction, _ now: CoordinatorMoment) -> Bool {
        transaction.state.isIdle
            && now.hasExpired(transaction.updateTimestamp, after: settings.idExpiration)
    }
}

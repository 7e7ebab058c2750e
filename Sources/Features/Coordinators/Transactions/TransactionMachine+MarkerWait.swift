internal import KafkaProtocol

/// Requests that arrive while a transaction's markers are being written wait for them, instead of failing
/// with CONCURRENT_TRANSACTIONS. The markers take a few milliseconds, whereas a client backs off for 20 or
/// more.
extension TransactionMachine {
    struct ParkableRequest {
        let request: TransactionRequest
        let token: ReplyToken
        /// When the request stops waiting and fails with CONCURRENT_TRANSACTIONS, in monotonic milliseconds.
        let deadline: Int64
    }

    /// The maximum number of requests per transactional ID that may wait for its transaction markers to be
    /// written. Normally only one or two from the client wait, plus one for each partition that it writes to.
    private static let maximumParkedCount = 100

    /// Queues a request until the markers of its transactional ID are written.
    /// - Returns: false if the request cannot wait and must be refused.
    func park(_ one: ParkableRequest, _ now: CoordinatorMoment) -> Bool {
        guard one.deadline > now.monotonicMilliseconds, let id = one.request.parkingKey,
            parkedRequests[id]?.count ?? 0 < Self.maximumParkedCount
        else { return false }
        parkedRequests[id, default: []].append(one)
        schedule(.markerWaitTimeout(id), at: one.deadline)
        return true
    }

    /// Fails the overdue requests among those that wait for the markers of transactional ID `id`. They get
    /// CONCURRENT_TRANSACTIONS.
    func refuseExpiredRequests(_ id: String, _ now: CoordinatorMoment, _ effects: inout Effects) {
        guard let waiting = parkedRequests[id] else { return }
        for one in waiting where one.deadline <= now.monotonicMilliseconds {
            effects.answer(one.token, one.request.refusal(.concurrentTransactions))
        }
        let left = waiting.filter { $0.deadline > now.monotonicMilliseconds }
        parkedRequests[id] = left.isEmpty ? nil : left
    }
}

extension TransactionRequest {
    /// The request's transactional ID if the request may wait for the previous transaction to end, else nil.
    fileprivate var parkingKey: String? {
        switch self {
        case .begin(let request, _): request.transactionalID
        case .add(let what, _): what.mayWait ? what.transactionalID : nil
        case .end(let request, _, _): request.transactionalID
        case .verify, .marked, .describe, .list: nil
        }
    }
}

extension TransactionResponse {
    /// Whether the response is the error CONCURRENT_TRANSACTIONS.
    var isConcurrent: Bool {
        switch self {
        case .begun(let response): response.errorCode == .concurrentTransactions
        case .partitions(let codes): codes.first == .concurrentTransactions
        case .ended(let response): response.errorCode == .concurrentTransactions
        case .producerIDNeeded, .marked, .described, .listed: false
        }
    }
}

internal import KafkaProtocol

/// Requests that meet a transaction whose markers are being written wait for these: that takes a few
/// milliseconds, while a client that is refused comes again after a pause of twenty and more.
extension TransactionMachine {
    struct PatientRequest {
        let request: TransactionRequest
        let token: ReplyToken
        /// When it is refused after all.
        let deadline: Int64
    }

    /// Requests about one transactional ID that wait; clients have one or two, and partitions one each.
    private static let patientLimit = 100

    /// Has a request wait.
    /// - Returns: false when it is to be refused.
    func park(_ one: PatientRequest, _ now: CoordinatorMoment) -> Bool {
        guard one.deadline > now.monotonicMilliseconds, let id = one.request.patientID,
            patient[id]?.count ?? 0 < Self.patientLimit
        else { return false }
        patient[id, default: []].append(one)
        schedule(.impatience(id), at: one.deadline)
        return true
    }

    /// Refuses whoever has waited for long enough.
    func refuseImpatient(_ id: String, _ now: CoordinatorMoment, _ effects: inout Effects) {
        guard let waiting = patient[id] else { return }
        for one in waiting where one.deadline <= now.monotonicMilliseconds {
            effects.answer(one.token, one.request.refusal(.concurrentTransactions))
        }
        let left = waiting.filter { $0.deadline > now.monotonicMilliseconds }
        patient[id] = left.isEmpty ? nil : left
    }
}

extension TransactionRequest {
    /// The transactional ID, of a request that may be done as soon as the transaction before it has ended.
    fileprivate var patientID: String? {
        switch self {
        case .begin(let request, _): request.transactionalID
        case .add(let what, _): what.mayWait ? what.transactionalID : nil
        case .end(let request, _, _): request.transactionalID
        case .verify, .marked, .describe, .list: nil
        }
    }
}

extension TransactionResponse {
    /// Whether another change of the same transaction stands against it.
    var isConcurrent: Bool {
        switch self {
        case .begun(let response): response.errorCode == .concurrentTransactions
        case .partitions(let codes): codes.first == .concurrentTransactions
        case .ended(let response): response.errorCode == .concurrentTransactions
        case .producerIDNeeded, .marked, .described, .listed: false
        }
    }
}

internal import KafkaProtocol
internal import RecordFormat

/// Handling of InitProducerId with a transactional ID. A new producer fences the ID's previous producer.
extension TransactionMachine {
    func begin(
        _ request: InitProducerIDRequest, _ fresh: ProducerID?, _ now: CoordinatorMoment,
        _ effects: inout Effects
    ) -> TransactionResponse {
        func refused(_ code: ErrorCode) -> TransactionResponse {
            .begun(InitProducerIDResponse(errorCode: code, producerEpoch: .none))
        }
        let id = request.transactionalID ?? ""
        if id.isEmpty || id.utf8.count > settings.maximumIDByteCount { return refused(.invalidRequest) }
        let timeout = request.transactionTimeoutMilliseconds
        guard timeout > 0, Int64(timeout) <= settings.maximumTimeout else {
            return refused(.invalidTransactionTimeout)
        }
        guard (request.producerID == .none) == (request.producerEpoch == .none) else {
            return refused(.invalidRequest)
        }
        guard let transaction = entries[id]?.transaction else {
            if count >= settings.maximumIDCount { return refused(.policyViolation) }
            guard let fresh else { return .producerIDNeeded }
            return begun(
                Transaction(id, producerID: fresh, timeoutMilliseconds: timeout, now), &effects)
        }
        // A request without a producer ID comes from a new producer. A request with a producer ID and epoch
        // is accepted only from the latest producer of this transactional ID (KIP-360).
        let known =
            request.producerID == .none
            ? nil : CoordinatorProducer(id: request.producerID, epoch: request.producerEpoch)
        if let known, !isLast(known, transaction) { return refused(.producerFenced) }
        switch transaction.state {
        case .ongoing:
            decide(transaction.fenced(now), now, &effects)
            return refused(.concurrentTransactions)
        case .prepareCommit, .prepareAbort, .prepareEpochFence, .dead:
            return refused(.concurrentTransactions)
        case .empty, .completeCommit, .completeAbort: break
        }
        if let known, known != transaction.producer {
            // This is a retry by a producer that missed the response. Return the current epoch again, without
            // incrementing it.
            return begun(
                transaction.begun(
                    epoch: transaction.producerEpoch, lastEpoch: transaction.lastProducerEpoch,
                    timeoutMilliseconds: timeout, now), &effects)
        }
        if transaction.isExhausted {
            guard let fresh else { return .producerIDNeeded }
            return begun(
                transaction.begun(
                    producerID: fresh, isKnown: known != nil, timeoutMilliseconds: timeout, now), &effects)
        }
        return begun(
            transaction.begun(
                epoch: ProducerEpoch(transaction.producerEpoch.rawValue + 1),
                lastEpoch: known == nil ? .none : transaction.producerEpoch, timeoutMilliseconds: timeout,
                now), &effects)
    }

    /// Whether the producer ID and epoch in `known` belong to the latest producer of the transactional ID.
    /// The epoch from before the last increment counts too, because the producer may have missed the
    /// response.
    private func isLast(_ known: CoordinatorProducer, _ transaction: Transaction) -> Bool {
        if known == transaction.producer || known == transaction.successor { return true }
        // Accept the previous epoch only while no transaction is ongoing. An ongoing transaction shows that
        // the producer has received the new epoch.
        guard transaction.state != .ongoing, transaction.lastProducerEpoch != .none,
            known.epoch == transaction.lastProducerEpoch
        else { return false }
        return known.id == transaction.producerID
            || (known.id == transaction.previousProducerID && Transaction.isExhausted(known.epoch))
    }

    private func begun(_ transaction: Transaction, _ effects: inout Effects) -> TransactionResponse {
        effects.records.append(.state(transaction))
        return .begun(
            InitProducerIDResponse(
                producerID: transaction.producerID, producerEpoch: transaction.producerEpoch))
    }
}

internal import KafkaProtocol
internal import RecordFormat

/// Handling of EndTxn. The result depends on the transaction's state, on whether the client asks for a commit
/// or an abort, and on the client's transaction version:
///
///     state            client of version 1     client of version 2 (KIP-890)
///                      commit      abort       commit      abort
///     Ongoing          start       start       start       start
///     Empty            invalid     invalid     invalid     start, no markers
///     PrepareCommit    busy        invalid     busy        invalid
///     PrepareAbort     invalid     busy        fenced      busy
///     CompleteCommit   done        invalid     invalid     start, no markers
///       on a retry                             done        invalid
///     CompleteAbort    invalid     done        invalid     start, no markers
///       on a retry                             fenced      done
///
/// - start: the commit or abort begins. "No markers" means that the transaction has no partitions to mark.
/// - done: the request succeeds and changes nothing.
/// - busy: the error CONCURRENT_TRANSACTIONS.
/// - invalid: the error INVALID_TXN_STATE.
/// - fenced: the error PRODUCER_FENCED. The commit is no retry: the coordinator has aborted the transaction
///   and incremented the epoch. Applications recover from this error, as in version 1 (KAFKA-20785).
///
/// In version 1, several transactions share a producer epoch, so a retry cannot be distinguished from a
/// delayed request. In version 2, the end of each transaction increments the epoch. A request with the
/// previous epoch is then a retry. A request with the new epoch waits until the markers are written. Any
/// other epoch is fenced.
extension TransactionMachine {
    func end(
        _ request: EndTxnRequest, _ clientVersion: Int16, _ fresh: ProducerID?, _ now: CoordinatorMoment,
        _ effects: inout Effects
    ) -> TransactionResponse {
        func refused(_ code: ErrorCode) -> TransactionResponse {
            .ended(EndTxnResponse(errorCode: code))
        }
        if request.transactionalID.isEmpty { return refused(.invalidRequest) }
        guard let transaction = entries[request.transactionalID]?.transaction else {
            return refused(.invalidProducerIDMapping)
        }
        let producer = CoordinatorProducer(id: request.producerID, epoch: request.producerEpoch)
        if producer.isFencingOnly { return refused(.producerFenced) }
        let claim: Claim
        switch clientVersion >= 2 ? claimOfBumping(producer, transaction) : claimOf(producer, transaction) {
        case .failure(let refusal): return refused(refusal.code)
        case .success(let found): claim = found
        }
        switch outcome(transaction.state, request.committed, claim, clientVersion) {
        case .refused(let code): return refused(code)
        case .done:
            return .ended(
                EndTxnResponse(
                    producerID: transaction.producerID, producerEpoch: transaction.producerEpoch))
        case .decided: break
        }
        var next = ProducerID.none
        if clientVersion >= 2 && transaction.isExhausted {
            guard let fresh else { return .producerIDNeeded }
            next = fresh
        }
        let prepared = transaction.prepared(
            isCommit: request.committed, clientVersion: clientVersion, nextProducerID: next, now)
        decide(prepared, now, &effects)
        // Return the producer ID and epoch for the producer's next transaction.
        return .ended(
            next == .none
                ? EndTxnResponse(producerID: prepared.producerID, producerEpoch: prepared.producerEpoch)
                : EndTxnResponse(producerID: next, producerEpoch: ProducerEpoch(0)))
    }

    /// How the producer epoch of an EndTxn request relates to the coordinator's state.
    private enum Claim {
        /// The request has the current producer epoch.
        case current
        /// The request is a retry. The first attempt incremented the producer epoch, and the request still
        /// has the epoch from before that.
        case again
    }

    private struct Refusal: Error {
        let code: ErrorCode
    }

    private func claimOf(
        _ producer: CoordinatorProducer, _ transaction: Transaction
    ) -> Result<Claim, Refusal> {
        if producer.id != transaction.producerID {
            return .failure(Refusal(code: .invalidProducerIDMapping))
        }
        return producer.epoch == transaction.producerEpoch
            ? .success(.current) : .failure(Refusal(code: .producerFenced))
    }

    private func claimOfBumping(
        _ producer: CoordinatorProducer, _ transaction: Transaction
    ) -> Result<Claim, Refusal> {
        // The previous transaction's markers are still being written, and the producer already uses its new
        // epoch to abort the next, empty transaction. Make the request wait. (Kafka fences the producer
        // here.)
        if transaction.state.isPrepared && producer == transaction.successor {
            return .failure(Refusal(code: .concurrentTransactions))
        }
        let epoch = transaction.producerEpoch.rawValue
        let hasOverflowed =
            producer.id == transaction.previousProducerID
            && producer.epoch.rawValue == Transaction.lastEpoch - 1 && epoch == 0
        if hasOverflowed, transaction.state == .completeCommit || transaction.state == .completeAbort {
            return .success(.again)
        }
        if producer.id != transaction.producerID {
            return .failure(Refusal(code: .invalidProducerIDMapping))
        }
        // A retry has an epoch one below the current one, because the first attempt incremented it. But if
        // the current epoch is the maximum and no next producer ID is set, the increment came from fencing.
        let isBumped =
            Int32(epoch) == Int32(producer.epoch.rawValue) + 1
            && (epoch < Transaction.lastEpoch || transaction.nextProducerID != .none)
        let isCurrent = producer.epoch == transaction.producerEpoch
        switch transaction.state {
        case .prepareCommit where isBumped, .prepareAbort where isBumped: return .success(.again)
        case .completeCommit where isBumped, .completeAbort where isBumped: return .success(.again)
        case .completeCommit where isCurrent, .completeAbort where isCurrent: return .success(.current)
        case .empty where isCurrent, .ongoing where isCurrent: return .success(.current)
        default: return .failure(Refusal(code: .producerFenced))
        }
    }

    private enum Outcome {
        case decided
        /// The transaction has already ended as requested, so the request succeeds without a change.
        case done
        case refused(ErrorCode)
    }

    private func outcome(
        _ state: TransactionState, _ isCommit: Bool, _ claim: Claim, _ clientVersion: Int16
    ) -> Outcome {
        if isCommit, claim == .again, state == .prepareAbort || state == .completeAbort {
            return .refused(.producerFenced)
        }
        switch state {
        case .ongoing: return .decided
        case .prepareCommit: return .refused(isCommit ? .concurrentTransactions : .invalidTxnState)
        case .prepareAbort: return .refused(isCommit ? .invalidTxnState : .concurrentTransactions)
        case .completeCommit, .completeAbort:
            let isSame = isCommit == (state == .completeCommit)
            if clientVersion < 2 || claim == .again { return isSame ? .done : .refused(.invalidTxnState) }
            return isCommit ? .refused(.invalidTxnState) : .decided
        case .empty:
            return clientVersion >= 2 && !isCommit ? .decided : .refused(.invalidTxnState)
        case .dead, .prepareEpochFence: return .refused(.invalidTxnState)
        }
    }
}

internal import Base
package import BrokerCore
internal import KafkaProtocol
internal import RecordFormat
internal import Security
internal import Settings
internal import Transport

/// InitProducerId: an identity for an idempotent producer (KIP-98), or for a transactional one.
package enum ProducerIDHandler {
    package static let served = [
        ServedAPI(
            0...5, .transactionalID(.write).or(.cluster(.idempotentWrite)).or(.topic(.write)), .anyBroker
        ) { (request: InitProducerIDRequest, context) in handle(request, context) }
    ]

    private static func handle(_ request: InitProducerIDRequest, _ context: RequestContext) {
        guard let name = request.transactionalID else {
            // Producers that may write to any topic may be idempotent as well (KIP-679).
            guard
                context.allowsOnCluster(.idempotentWrite, isNoted: false)
                    || context.allowsAny(.write, .topic)
            else {
                context.noteDenial(of: .idempotentWrite, .cluster, ResourceType.clusterName)
                return context.respond(
                    InitProducerIDResponse(errorCode: .clusterAuthorizationFailed, producerEpoch: .none))
            }
            return context.broker.producerIDs.allocateID { id in
                guard let id else {
                    // Clients try again.
                    return context.respond(
                        InitProducerIDResponse(errorCode: .coordinatorLoadInProgress, producerEpoch: .none))
                }
                context.respond(InitProducerIDResponse(producerID: id, producerEpoch: ProducerEpoch(0)))
            }
        }
        if let code = context.denial(ofTransaction: name) {
            return context.respond(InitProducerIDResponse(errorCode: code, producerEpoch: .none))
        }
        // No coordinator keeps an empty name.
        if name.isEmpty {
            return context.respond(
                InitProducerIDResponse(errorCode: .invalidRequest, producerEpoch: .none))
        }
        context.transactions.ask(name, .begin(request, fresh: nil)) { answer in
            guard case .begun(var response) = answer else { return }
            // Clients of these versions know the older name of the same.
            if context.version < 4 && response.errorCode == .producerFenced {
                response.errorCode = .invalidProducerEpoch
            }
            // The REST interface sends this request only to abort a transaction, and passes it on to the
            // coordinator under the principal of its node.
            let accepted: [ErrorCode] = [.none, .concurrentTransactions, .notCoordinator]
            if context.connection.isWithinProcess, accepted.contains(response.errorCode) {
                context.noteChange(.write, .transactionalID, name, [LogField("transaction", "abort")])
            }
            if response.errorCode == .invalidTransactionTimeout {
                logRefusedTimeout(request.transactionTimeoutMilliseconds, of: name, context)
            } else {
                context.noteTransaction(name, response.errorCode)
            }
            context.respond(response)
        }
    }

    /// The response has no room for a message, so only the log can name the limit.
    private static func logRefusedTimeout(_ milliseconds: Int32, of id: String, _ context: RequestContext) {
        let limit = context.core.settings[BrokerSettings.transactionMaximumMilliseconds]
        context.logRefusal("transaction refused", .warn) {
            [
                LogField("transactionalID", id), LogField("error", ErrorCode.invalidTransactionTimeout),
                LogField(
                    "reason",
                    "the producer's transaction.timeout.ms is \(milliseconds), and must be between 1 and "
                        + "the broker's transaction.max.timeout.ms, which is \(limit)"),
            ]
        }
    }
}

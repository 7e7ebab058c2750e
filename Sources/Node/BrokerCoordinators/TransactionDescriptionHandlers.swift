internal import Base
internal import BrokerCore
internal import Coordinators
internal import KafkaProtocol
internal import RecordFormat
internal import Security

/// DescribeTransactions and ListTransactions: transactions as administrators see them.
enum TransactionDescriptionHandlers {
    static let served = [
        ServedAPI(0...0, .transactionalID(.describe)) { (request: DescribeTransactionsRequest, context) in
            describe(request, context)
        },
        ServedAPI(0...2, .transactionalID(.describe)) { (request: ListTransactionsRequest, context) in
            list(request, context)
        },
    ]

    private static func describe(_ request: DescribeTransactionsRequest, _ context: RequestContext) {
        let ids = request.transactionalIDs
        let answers = GatheredAnswers<TransactionResponse>(count: ids.count) { answers in
            context.respond(
                DescribeTransactionsResponse(
                    transactionStates: answers.compactMap {
                        guard case .described(var state) = $0 else { return nil }
                        state.topics.removeAll { !context.allows(.describe, .topic, $0.topic) }
                        return state
                    }))
        }
        for (number, id) in ids.enumerated() {
            let question = TransactionRequest.describe(id)
            guard context.allows(.describe, .transactionalID, id) else {
                answers.recordAnswer(question.refusal(.transactionalIDAuthorizationFailed), number)
                continue
            }
            context.transactions.ask(id, question) { answers.recordAnswer($0, number) }
        }
        if ids.isEmpty { answers.finishIfEmpty() }
    }

    private static func list(_ request: ListTransactionsRequest, _ context: RequestContext) {
        var filter = TransactionFilter()
        var unknown: [String] = []
        for name in request.stateFilters {
            if let state = TransactionState.allCases.first(where: { $0.name == name }) {
                filter.states.insert(state)
            } else {
                unknown.append(name)
            }
        }
        // Of none but unknown states there are none.
        if filter.states.isEmpty && !unknown.isEmpty {
            return context.respond(ListTransactionsResponse(unknownStateFilters: unknown))
        }
        filter.producerIDs = Set(request.producerIDFilters.map(ProducerID.init(_:)))
        filter.durationMilliseconds = request.durationFilter >= 0 ? request.durationFilter : nil
        if let limit = IdleLimitField.read(request.unknownTaggedFields) { filter.idleLimit = Int(limit) }
        context.transactions.askAll(.list(filter)) { [unknown] answers in
            let parts = answers.compactMap { answer -> TransactionListing? in
                // Those that are kept elsewhere are listed there.
                guard case .listed(let part) = answer, part.errorCode != .notCoordinator else { return nil }
                return part
            }
            if let failed = parts.last(where: { $0.errorCode != .none }) {
                return context.respond(
                    ListTransactionsResponse(errorCode: failed.errorCode, unknownStateFilters: unknown))
            }
            let allows = context.permission(.describe, .transactionalID)
            context.respond(itemCount: parts.reduce(0) { $0 + $1.count }) { () -> ListTransactionsResponse in
                do throws(PatternError) {
                    let states = try matching(request.transactionalIDPattern ?? "", in: parts, allows)
                    return ListTransactionsResponse(unknownStateFilters: unknown, transactionStates: states)
                } catch {
                    context.broker.perform { _ in
                        context.logRefusal("pattern of transactional IDs refused") {
                            [LogField("reason", error)]
                        }
                    }
                    return ListTransactionsResponse(errorCode: .invalidRegularExpression)
                }
            }
        }
    }

    /// The allowed transactions whose whole ID matches a regular expression, unless that is empty (KIP-1152).
    private static func matching(
        _ pattern: String, in parts: [TransactionListing], _ allows: (String) -> Bool
    ) throws(PatternError) -> [ListTransactionsResponse.TransactionState] {
        let states = parts.flatMap { $0.states(where: allows) }
        if pattern.isEmpty { return states }
        let compiled = try TopicPattern(pattern)
        var ids: NameSet = []
        for start in stride(from: 0, to: states.count, by: idsPerMatch) {
            var fresh = compiled
            ids.formUnion(
                try fresh.matches(among: states[start...].prefix(idsPerMatch).map(\.transactionalID)))
        }
        return states.filter { ids.contains($0.transactionalID) }
    }

    /// A pattern's limit of steps applies to so many IDs. With a million, the simplest one would exceed it.
    private static let idsPerMatch = 50_000
}

internal import Base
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
        context.transactions.askAll(.list(filter)) { answers in
            var response = ListTransactionsResponse(unknownStateFilters: unknown)
            for case .listed(let part) in answers {
                // Those that are kept elsewhere are listed there.
                if part.errorCode != .none && part.errorCode != .notCoordinator {
                    response.errorCode = part.errorCode
                }
                response.transactionStates += part.transactionStates
            }
            if response.errorCode != .none { response.transactionStates = [] }
            response.transactionStates.removeAll {
                !context.allows(.describe, .transactionalID, $0.transactionalID, isNoted: false)
            }
            context.respond(matching(request.transactionalIDPattern, in: response, context))
        }
    }

    /// Keeps the transactions whose whole ID matches a regular expression, if there is one (KIP-1152).
    private static func matching(
        _ pattern: String?, in response: ListTransactionsResponse, _ context: RequestContext
    ) -> ListTransactionsResponse {
        guard let pattern, !pattern.isEmpty else { return response }
        do throws(PatternError) {
            var compiled = try TopicPattern(pattern)
            let ids = try compiled.matches(among: response.transactionStates.map(\.transactionalID))
            var result = response
            result.transactionStates.removeAll { !ids.contains($0.transactionalID) }
            return result
        } catch {
            context.logRefusal("pattern of transactional IDs refused") { [LogField("reason", error)] }
            return ListTransactionsResponse(errorCode: .invalidRegularExpression)
        }
    }
}

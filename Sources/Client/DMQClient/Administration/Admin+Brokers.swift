internal import Base
internal import KafkaProtocol
internal import NodeLinks

extension Admin {
    /// Asks several brokers at the same time. One that cannot be reached fails after a few seconds, and does
    /// not delay the others any longer.
    /// - Returns: the answers in the order of `brokers`.
    package func askEach<Value: Sendable>(
        _ brokers: [Int32], _ body: @escaping @Sendable (Admin, Int32) async throws(ClientError) -> Value
    ) async -> [(broker: Int32, answer: Result<Value, ClientError>)] {
        var limits = self.limits
        limits.connectMilliseconds = client.configuration.unavailableMilliseconds
        let admin = limited(limits)
        return await withTaskGroup { group in
            for (place, broker) in brokers.enumerated() {
                group.addTask {
                    do throws(ClientError) {
                        return (
                            place, broker, Result<Value, ClientError>.success(try await body(admin, broker))
                        )
                    } catch {
                        return (place, broker, Result<Value, ClientError>.failure(error))
                    }
                }
            }
            var answers: [(Int, Int32, Result<Value, ClientError>)] = []
            for await answer in group { answers.append(answer) }
            return answers.sorted { $0.0 < $1.0 }.map { ($0.1, $0.2) }
        }
    }

    /// Collects lists from several brokers.
    func collect<Element: Sendable>(
        from brokers: [Int32],
        _ body: @escaping @Sendable (Admin, Int32) async throws(ClientError) -> [Element]
    ) async throws(ClientError) -> BrokerAnswers<Element> {
        var result = BrokerAnswers<Element>()
        let answers = await askEach(brokers, body)
        for (broker, answer) in answers {
            switch answer {
            case .success(let found): result.found += found
            case .failure(let error): result.failures.append((broker, error))
            }
        }
        // An error of every broker concerns the request.
        if result.failures.count == brokers.count, let first = result.failures.first { throw first.error }
        return result
    }
}

/// What several brokers have returned, and which of them have not answered.
public struct BrokerAnswers<Element: Sendable>: Sendable {
    public var found: [Element] = []
    public var failures: [(broker: Int32, error: ClientError)] = []

    public init() {}
}

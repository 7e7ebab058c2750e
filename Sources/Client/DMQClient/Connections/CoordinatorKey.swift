internal import KafkaProtocol
internal import NodeLinks

/// What a coordinator manages.
enum CoordinatorKey: Hashable, Sendable, CustomStringConvertible {
    case group(String)
    /// A transactional ID.
    case transaction(String)

    fileprivate var request: FindCoordinatorRequest {
        switch self {
        case .group(let id): FindCoordinatorRequest(key: id, keyType: 0)
        case .transaction(let id): FindCoordinatorRequest(key: id, keyType: 1)
        }
    }

    var description: String {
        switch self {
        case .group(let id): "group \(id)"
        case .transaction(let id): "transactional ID \(id)"
        }
    }
}

extension ClientCore {
    /// Looks a coordinator up. A response with an error code is a failure.
    /// - Parameter broker: the one to ask; nil for any.
    func findCoordinator(
        of key: CoordinatorKey, asking broker: Int32? = nil, limits: CallLimits,
        _ completion: @escaping (Result<Answer<FindCoordinatorResponse>, ClientError>) -> Void
    ) {
        func refusal(_ response: FindCoordinatorResponse, _ node: String) -> ClientError? {
            Admin.failure(.findCoordinator, node, "\(key)", response.errorCode, response.errorMessage)
        }
        let choice: BrokerChoice = broker.map { .node($0) } ?? .any
        // Version 4 and later can look up several keys, which is not needed.
        call(key.request, to: choice, versions: 1...3, limits: limits, refusal: refusal) { result in
            if case .success(let answer) = result, let error = refusal(answer.body, answer.node) {
                return completion(.failure(error))
            }
            completion(result)
        }
    }
}

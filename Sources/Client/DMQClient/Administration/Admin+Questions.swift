package import KafkaProtocol

// For health, whose requests are the same from a client and from within a node.
extension Admin {
    /// Sends a request to any broker, and repeats it after errors that may pass.
    package func send<Request: RequestMessage>(
        _ request: Request, versions: ClosedRange<Int16>,
        errorCode: @escaping @Sendable (Request.Response) -> ErrorCode
    ) async throws(ClientError) -> Request.Response {
        try await send(request, to: .any, versions, errorCode)
    }

    /// The same for each of several brokers, at the same time.
    package func send<Request: RequestMessage>(
        _ request: Request, toEachOf brokers: [Int32], versions: ClosedRange<Int16>,
        errorCode: @escaping @Sendable (Request.Response) -> ErrorCode
    ) async -> [(broker: Int32, answer: Result<Request.Response, ClientError>)] {
        await askEach(brokers) { (admin, broker) throws(ClientError) in
            try await admin.send(request, to: .node(broker), versions, errorCode)
        }
    }

    private func send<Request: RequestMessage>(
        _ request: Request, to choice: BrokerChoice, _ versions: ClosedRange<Int16>,
        _ errorCode: @escaping @Sendable (Request.Response) -> ErrorCode
    ) async throws(ClientError) -> Request.Response {
        try await ask(
            request, to: choice, versions: versions,
            refusal: { response, broker in
                Self.failure(Request.apiKey, broker, "the cluster", errorCode(response), nil)
            }, { response, _ in response })
    }
}

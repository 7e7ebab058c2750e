public import KafkaProtocol

// For `dmq cluster traffic`, `dmq client list` and `dmq top`.
extension Admin {
    /// The bytes that each of the brokers has exchanged with each rack since its start.
    @_spi(Commands) public func describeTraffic(
        atBrokers ids: [Int32]
    ) async -> [(broker: Int32, answer: Result<DescribeTrafficResponse, ClientError>)] {
        await askBriefly(ids, DescribeTrafficRequest()) { ($0.errorCode, $0.errorMessage) }
    }

    /// What the clients of each of the brokers have sent and received since its start.
    @_spi(Commands) public func describeClients(
        atBrokers ids: [Int32]
    ) async -> [(broker: Int32, answer: Result<DescribeClientsResponse, ClientError>)] {
        await askBriefly(ids, DescribeClientsRequest()) { ($0.errorCode, $0.errorMessage) }
    }

    /// Brokers answer from memory, so one that hangs need not get the whole time-out.
    private func askBriefly<Request: RequestMessage>(
        _ ids: [Int32], _ request: Request,
        error: @escaping @Sendable (Request.Response) -> (code: ErrorCode, message: String?)
    ) async -> [(broker: Int32, answer: Result<Request.Response, ClientError>)] {
        let api = Request.apiKey
        let brief = within(milliseconds: 2 * client.configuration.unavailableMilliseconds)
        return await brief.askEach(ids) { (admin, broker) throws(ClientError) in
            try await admin.ask(
                request, to: .node(broker),
                refusal: { Self.failure(api, $1, "the cluster", error($0).code, error($0).message) },
                { response, _ in response })
        }
    }

    /// The settings of several topics, each with its own error code.
    @_spi(Commands) public func describeTopicSettings(
        _ request: DescribeConfigsRequest, at broker: Int32
    ) async throws(ClientError) -> DescribeConfigsResponse {
        try await ask(request, to: .node(broker)) { response, _ in response }
    }
}

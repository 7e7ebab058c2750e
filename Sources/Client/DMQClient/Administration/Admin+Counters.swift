public import KafkaProtocol

// For `dmq cluster traffic`, `dmq client list` and `dmq top`.
extension Admin {
    /// The bytes that each of the brokers has exchanged with each rack since its start.
    @_spi(Commands) public func describeTraffic(
        atBrokers ids: [Int32]
    ) async -> [(broker: Int32, answer: Result<DescribeTrafficResponse, ClientError>)] {
        await brief.askEach(ids) { (admin, broker) throws(ClientError) in
            try await admin.ask(
                DescribeTrafficRequest(), to: .node(broker),
                refusal: { response, name in
                    Self.failure(
                        .describeTraffic, name, "the cluster", response.errorCode, response.errorMessage)
                }, { response, _ in response })
        }
    }

    /// What the clients of each of the brokers have sent and received since its start.
    @_spi(Commands) public func describeClients(
        atBrokers ids: [Int32]
    ) async -> [(broker: Int32, answer: Result<DescribeClientsResponse, ClientError>)] {
        await brief.askEach(ids) { (admin, broker) throws(ClientError) in
            try await admin.ask(
                DescribeClientsRequest(), to: .node(broker),
                // Errors cannot name this API, and DescribeCluster needs the same permission.
                refusal: { response, name in
                    Self.failure(
                        .describeCluster, name, "the cluster", response.errorCode, response.errorMessage)
                }, { response, _ in response })
        }
    }

    /// Brokers answer from memory, so one that hangs need not get the whole time-out.
    private var brief: Admin { within(milliseconds: 2 * client.configuration.unavailableMilliseconds) }

    /// The settings of several topics, each with its own error code.
    @_spi(Commands) public func describeTopicSettings(
        _ request: DescribeConfigsRequest, at broker: Int32
    ) async throws(ClientError) -> DescribeConfigsResponse {
        try await ask(request, to: .node(broker)) { response, _ in response }
    }
}

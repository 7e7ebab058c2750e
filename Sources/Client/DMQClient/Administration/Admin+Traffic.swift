public import KafkaProtocol

// For `dmq cluster traffic`.
extension Admin {
    /// The bytes that each of the brokers has exchanged with each rack since its start.
    @_spi(Commands) public func describeTraffic(
        atBrokers ids: [Int32]
    ) async -> [(broker: Int32, answer: Result<DescribeTrafficResponse, ClientError>)] {
        // Brokers answer from memory, so one that hangs need not get the whole time-out.
        let brief = within(milliseconds: 2 * client.configuration.unavailableMilliseconds)
        return await brief.askEach(ids) { (admin, broker) throws(ClientError) in
            try await admin.ask(
                DescribeTrafficRequest(), to: .node(broker),
                refusal: { response, name in
                    Self.failure(
                        .describeTraffic, name, "the cluster", response.errorCode, response.errorMessage)
                }, { response, _ in response })
        }
    }

    /// The settings of several topics, each with its own error code.
    @_spi(Commands) public func describeTopicSettings(
        _ request: DescribeConfigsRequest, at broker: Int32
    ) async throws(ClientError) -> DescribeConfigsResponse {
        try await ask(request, to: .node(broker)) { response, _ in response }
    }
}

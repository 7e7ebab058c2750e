public import KafkaProtocol

extension Admin {
    /// The APIs that a broker serves, with their versions.
    @_spi(Commands) public func apiVersions(of broker: Int32) async throws(ClientError)
        -> [APIVersionsResponse.APIVersion]
    {
        // Later versions only add features, and need the name of the client's software.
        try await ask(
            APIVersionsRequest(), to: .node(broker), versions: 0...2,
            refusal: { Self.failure(.apiVersions, $1, "the broker", $0.errorCode, nil) },
            { response, _ in response.apiKeys })
    }
}

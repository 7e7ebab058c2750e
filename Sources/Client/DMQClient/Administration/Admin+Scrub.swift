package import KafkaProtocol

// For `dmq cluster scrub`, `dmq cluster health` and `dmq set-aside`.
extension Admin {
    /// Sends a Scrub request to a broker.
    package func scrub(_ request: ScrubRequest, at broker: Int32) async throws(ClientError) -> ScrubResponse {
        var limits = self.limits
        limits.connectMilliseconds = client.configuration.unavailableMilliseconds
        let subject = request.topic.isEmpty ? "the cluster" : "topic \(request.topic)"
        return try await limited(limits).ask(
            request, to: .node(broker),
            refusal: { response, name in
                Self.failure(.scrub, name, subject, response.errorCode, response.errorMessage)
            }, { response, _ in response })
    }

    /// Sends a SetAside request to a broker.
    package func setAside(_ request: SetAsideRequest, at broker: Int32) async throws(ClientError)
        -> SetAsideResponse
    {
        var limits = self.limits
        limits.connectMilliseconds = client.configuration.unavailableMilliseconds
        return try await limited(limits).ask(
            request, to: .node(broker),
            refusal: { response, name in
                Self.failure(.setAside, name, "set-aside records", response.errorCode, response.errorMessage)
            }, { response, _ in response })
    }
}

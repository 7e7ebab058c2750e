package import ClusterRules
internal import ClusterTools
package import DMQClient
internal import Security

extension Admin {
    /// A broker waits for a second for the nodes that it probes.
    package static let contactMilliseconds: Int64 = 2_500

    /// Which nodes the brokers at these addresses reach.
    package func contacts(
        at addresses: [NodeAddress], milliseconds: Int64 = contactMilliseconds,
        until isEnough: @escaping @Sendable (NodeContact) -> Bool = { _ in false }
    ) async throws(ClientError) -> [NodeContact] {
        try await describeContacts(
            at: Array(addresses.prefix(NodeContact.reporterLimit)), milliseconds: milliseconds,
            until: { NodeContact(numbers: $0).map(isEnough) ?? false }
        ).compactMap { NodeContact(numbers: $0) }
    }

    /// Nil if a majority of the voters runs, or if that cannot be found out.
    /// - Parameter cluster: nil for the brokers that the client knows already.
    package func lostMajority(_ cluster: ClusterDescription? = nil) async -> Finding? {
        let addresses = if let cluster { cluster.brokers.map(\.endpoint) } else { await knownBrokers() }
        return Finding.ofMajority((try? await contacts(at: addresses, until: { !$0.lacksMajority })) ?? [])
    }
}

/// Adds to the error of a command what the failed request cannot know.
enum FailureCause {
    /// The user that a denial names. Only the broker knows the principal of a certificate or a token.
    static func user(_ configuration: ClientConfiguration, _ properties: ClientProperties) -> String {
        if let name = properties.userName, configuration.login != nil { return "\(Principal(name: name))" }
        if configuration.login != nil { return "the token's user" }
        return configuration.tls == nil ? "\(Principal.anonymous)" : "the user of this TLS connection"
    }

    /// The error to report. To be called while `MissingPermission.user` is set.
    static func explaining(_ error: any Error, _ client: Client) async -> any Error {
        guard let failure = error as? ClientError else { return error }
        if failure.recovery == .retry, let finding = await Admin(client).lostMajority() {
            return CommandFailure("\(finding.line) (\(failure.fact))")
        }
        return failure.code == nil ? failure : CommandFailure(failure.description)
    }
}

internal import Settings

/// Access to the metadata log, which has the keys of SCRAM and the passwords of mirrors and keystores.
extension BrokerConfiguration {
    /// Whether a listener serves the metadata log and the requests between members of the quorum. Where
    /// controllers have listeners, only these do, as in Kafka.
    package func servesQuorum(on name: String) -> Bool {
        if settings[BrokerSettings.controllerListenerNames].isEmpty { return true }
        guard let listener = listeners.first(where: { $0.name == name }) else { return false }
        if listener.isController { return true }
        guard roles.contains(.controller) else { return false }
        let own = listeners.filter(\.isController)
        if own.isEmpty { return true }
        // Other nodes connect to this node's address in the list of voters, whichever listener has it.
        guard let port = voters.first(where: { $0.nodeID == nodeID })?.address.port else { return false }
        return listener.hasPort(port) && !own.contains { $0.hasPort(port) }
    }

    /// A note that names the listeners whose clients can read the metadata log; nil if there are none.
    public var metadataLogExposure: String? {
        let hasACLs =
            settings[BrokerSettings.authorizer] != .off
            && !settings[BrokerSettings.allowsEveryoneWithoutEntries].isSet
        let shared = listeners.filter { !$0.isController && servesQuorum(on: $0.name) }.map(\.name)
        guard roles.contains(.controller), !hasACLs, !shared.isEmpty else { return nil }
        return "every client of listener \(shared.joined(separator: " and ")) can read the metadata log, with"
            + " the keys of SCRAM and the passwords of mirrors and keystores; to prevent that, enforce ACLs,"
            + " or give the controllers a listener in \(BrokerSettings.controllerListenerNames.name)"
    }
}

internal import Security
internal import Settings
@_spi(Broker) internal import SystemIO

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

    /// Whether a caller is a member of the cluster, at a listener that serves the quorum. It has passed the
    /// authorizer, if there is one.
    func isNode(_ caller: Caller, on name: String, _ list: AccessControlList) -> Bool {
        if enforcesClusterAction || isOnlyForNodes(name) { return true }
        // Without ACLs every user can create a token of any owner.
        if caller.usesDelegationToken { return false }
        let isNamed = (settings[BrokerSettings.authorizer] == .off ? AccessControlList() : list).allows(
            .clusterAction, on: .cluster, ResourceType.clusterName, to: caller.principal,
            former: caller.formerPrincipal, from: caller.host, AccessPolicy(superUsers: superUsers))
        if isNamed { return true }
        if security.listeners[name] != nil {
            return caller.principal == security.controllers?.user.map { Principal(name: $0) }
        }
        return hasAnonymousNodes(on: name) || caller.principal != .anonymous && trustsCertificates(on: name)
    }

    /// Whether `super.users` must have the subjects of the nodes, although no authorizer asks for that.
    func needsNodeSubjects(on name: String) -> Bool {
        sharesQuorum(on: name) && security.listeners[name] == nil && !isAnonymous(name)
            && !trustsCertificates(on: name)
    }

    /// A node knows only its own password, not the subjects, tokens or tickets of the others. A refusal at
    /// the start ends a rolling restart at the first node, before the quorum is lost.
    /// - Throws: if nothing tells the other nodes from clients.
    func checkNodePrincipals() throws(SettingErrors) {
        let name = controllerListenerName
        let hasOtherLogin = sharesQuorum(on: name) && security.controllers.map { $0.user == nil } == true
        let lacksSubject = needsNodeSubjects(on: name) && !hasSuperUserSubject(on: name)
        guard hasOtherLogin && superUsers.isEmpty || lacksSubject else { return }
        throw SettingErrors(errors: [
            .conflict(
                "nodes and clients share listener \(name), and only nodes may read the metadata log; add the"
                    + " principals of all nodes to \(BrokerSettings.superUsers.name)")
        ])
    }

    /// Whether the certificate with which this node connects to controllers is that of a super user.
    private func hasSuperUserSubject(on name: String) -> Bool {
        guard let subject = security.controllerTLS?.current.keystoreSubject,
            let own = security.tls.listeners[name]?.principals.principals(for: subject)
        else { return false }
        return AccessPolicy(superUsers: superUsers).isSuperUser(own.current, former: own.former)
    }

    /// Whether other nodes use the quorum at a listener of clients, and no authorizer tells them apart.
    private func sharesQuorum(on name: String) -> Bool {
        !isWholeQuorum && !enforcesClusterAction && roles.contains(.controller)
            && name == controllerListenerName
            && listeners.contains { $0.name == name } && !isOnlyForNodes(name)
    }

    /// The truststore of an inter-broker listener identifies the nodes, if clients have another listener.
    private func trustsCertificates(on name: String) -> Bool {
        settings[BrokerSettings.interBrokerListenerName]?.text == name && listeners.count > 1
    }

    /// The principals of `super.users`, with or without an authorizer.
    var superUsers: Set<Principal> { Set(settings.superUserNames.compactMap { Principal($0) }) }

    private var enforcesClusterAction: Bool {
        settings[BrokerSettings.authorizer] != .off
            && !settings[BrokerSettings.allowsEveryoneWithoutEntries].isSet
    }

    private func isOnlyForNodes(_ name: String) -> Bool {
        !roles.contains(.broker) || listeners.contains { $0.name == name && $0.isController }
    }

    /// Whether nodes use a listener without a login or a certificate, so that clients look like them.
    private func hasAnonymousNodes(on name: String) -> Bool {
        guard let listener = listeners.first(where: { $0.name == name }), isAnonymous(name) else {
            return false
        }
        let ports = voters.map(\.address.port) + settings[BrokerSettings.quorumBootstrapServers].map(\.port)
        if ports.contains(where: listener.hasPort) { return true }
        guard settings[BrokerSettings.controllerListenerNames].isEmpty else { return servesQuorum(on: name) }
        return quorumListeners.contains(name) && isAnonymous(controllerListenerName)
    }

    private func isAnonymous(_ name: String) -> Bool {
        security.listeners[name] == nil && security.tls.listeners[name]?.requiresCertificate != true
    }

    /// A note that names the listeners whose clients can read the metadata log; nil if there are none.
    public var metadataLogExposure: String? {
        let shared = listeners.map(\.name).filter {
            !isOnlyForNodes($0) && servesQuorum(on: $0) && hasAnonymousNodes(on: $0)
        }
        guard roles.contains(.controller), !enforcesClusterAction, !shared.isEmpty else { return nil }
        return "listener \(shared.joined(separator: " and ")) has no logins, so every client there has the"
            + " rights of a node, and can read the metadata log"
    }
}

internal import ClusterRules
internal import RaftController
internal import Security
internal import Settings
@_spi(Broker) internal import SystemIO

/// Checks the subject of a new certificate with which this node connects to others. Open connections keep
/// their principal, so a subject without permissions would show only at the next restart of any node.
///
/// This node's settings and ACLs stand in for those of the others.
struct SubjectChange: Sendable {
    private let nodeID: Int32
    private let listener: String
    private let policy: AccessPolicy
    private let mapping: PrincipalMapping

    /// Nil if subjects do not matter at the listener, or may change freely.
    init?(listener: String, _ configuration: BrokerConfiguration) {
        let settings = configuration.settings
        let policy: AccessPolicy? =
            configuration.needsNodeSubjects(on: listener)
            ? AccessPolicy(superUsers: configuration.superUsers) : configuration.accessPolicy
        guard let policy, configuration.security.listeners[listener] == nil,
            !settings[BrokerSettings.allowsSubjectChanges],
            let mapping = try? PrincipalMapping(settings.principalRules(listener: listener))
        else { return nil }
        nodeID = configuration.nodeID
        self.listener = listener
        self.policy = policy
        self.mapping = mapping
    }

    /// Why the other nodes would no longer take this one for a node; nil if they would.
    func objection(from old: TLSContext, to new: TLSContext, _ list: AccessControlList)
        -> TLSConfigurationError?
    {
        let change = ClusterChange.access(from: access(old, list), to: access(new, list))
        return ChangeCheck(change).refusal.map { refusal in
            TLSConfigurationError(
                setting: "listener \(listener)",
                reason: "the certificate has another subject: \(refusal); "
                    + "\(BrokerSettings.allowsSubjectChanges.name)=true skips this check")
        }
    }

    private func access(_ context: TLSContext, _ list: AccessControlList) -> NodeAccess {
        var found: (current: Principal, former: Principal?) = (.anonymous, nil)
        if let subject = context.keystoreSubject {
            // Nodes close the connection if no rule maps the subject.
            guard let mapped = mapping.principals(for: subject) else {
                return NodeAccess(
                    principal: "\(Principal(name: subject.name))", isAdmitted: false, isAdmittedAtStart: false
                )
            }
            found = mapped
        }
        // The address from which others see this node is unknown here.
        return ConnectedNodes.Node(
            id: nodeID, principal: found.current, formerPrincipal: found.former, host: .anyIPv4
        ).access(list, policy)
    }
}

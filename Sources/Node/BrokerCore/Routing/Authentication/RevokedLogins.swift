internal import Base
package import ClusterMetadata
internal import KafkaProtocol
internal import Security
internal import Transport

/// Closes the connections of a lane whose SCRAM password was changed or removed, or whose delegation token
/// was removed. HTTP checks its logins itself.
package final class RevokedLogins: LaneService {
    private let core: LaneCore
    private var isScheduled = false

    /// Lets a command that changes its own password finish, and bounds how often connections are examined.
    private static let graceMilliseconds: Int64 = 3_000

    static let reason = "its password or token was changed or removed"

    package init?(_ broker: BrokerLane) {
        if broker.core.configuration.security.listeners.isEmpty { return nil }
        core = broker.core
    }

    package func metadataChanged(_ delta: MetadataDelta) {
        if delta.changesCredentials, !isScheduled { schedule() }
    }

    private func schedule() {
        isScheduled = true
        let earlier = core.metadata.credentials
        core.lane.schedule(afterMilliseconds: Self.graceMilliseconds) { [weak self] in
            self?.closeConnections(revokedIn: earlier)
        }
    }

    /// Logins that were revoked after `earlier` get a grace period of their own.
    private func closeConnections(revokedIn earlier: CredentialsImage) {
        let current = core.metadata.credentials
        core.lane.closeConnections(because: Self.reason) { connection in
            guard !connection.isWithinProcess, let state = connection.context as? ConnectionState else {
                return false
            }
            return Self.isRevoked(state, in: earlier, core) && Self.isRevoked(state, in: current, core)
        }
        isScheduled = false
        if current != earlier { schedule() }
    }

    /// Whether `image` lacks the password or token with which a connection has logged in.
    static func isRevoked(_ state: ConnectionState, in image: CredentialsImage, _ core: LaneCore) -> Bool {
        switch state.authentication?.basis {
        case nil: return false
        case .delegationToken(let id): return image.delegationToken(id) == nil
        case .password(let user, let mechanism, let storedKey):
            // Without the nodes' connections there would be no quorum to undo a mistaken change.
            let security = core.configuration.security
            if user == security.controllers?.user || user == security.brokers?.user { return false }
            return image.scramCredential(of: user, mechanism.rawValue)?.storedKey != storedKey
        }
    }
}

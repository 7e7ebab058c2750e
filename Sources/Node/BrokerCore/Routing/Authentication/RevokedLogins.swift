internal import Base
package import ClusterMetadata
internal import KafkaProtocol
internal import Security
internal import SystemIO
internal import Transport

/// Closes the connections of a lane whose SCRAM user or delegation token was removed, also if the user has
/// been added again. A changed password closes none. HTTP checks its logins itself.
package final class RevokedLogins: LaneService {
    private let core: LaneCore
    private var isScheduled = false
    /// When users were removed whose connections may still be open, on the clock of `Caller.connectionTime`.
    private var removalTimes: NameDictionary<UInt64> = [:]

    /// Lets a command that removes its own user finish, and bounds how often connections are examined.
    private static let graceMilliseconds: Int64 = 3_000

    static let reason = "its user or delegation token was removed"

    package init?(_ broker: BrokerLane) {
        if broker.core.configuration.security.listeners.isEmpty { return nil }
        core = broker.core
    }

    package func metadataChanged(_ delta: MetadataDelta) {
        guard delta.changesCredentials else { return }
        let now = core.lane.timeSource.monotonicNanoseconds()
        for user in delta.removedUsers { removalTimes[user] = now }
        if !isScheduled { schedule() }
    }

    private func schedule() {
        isScheduled = true
        let due = removalTimes
        core.lane.schedule(afterMilliseconds: Self.graceMilliseconds) { [weak self] in
            self?.closeConnections(removedAt: due)
        }
    }

    /// Users that were removed after those in `due` get a grace period of their own.
    private func closeConnections(removedAt due: NameDictionary<UInt64>) {
        core.lane.closeConnections(because: Self.reason) { connection in
            guard !connection.isWithinProcess, let state = connection.context as? ConnectionState else {
                return false
            }
            return isRevoked(state, removedAt: due)
        }
        for (user, time) in due where removalTimes[user] == time { removalTimes[user] = nil }
        isScheduled = false
        if !removalTimes.isEmpty { schedule() }
    }

    /// Whether a connection is in its grace period.
    func isRevoked(_ state: ConnectionState) -> Bool { isRevoked(state, removedAt: removalTimes) }

    private func isRevoked(_ state: ConnectionState, removedAt times: NameDictionary<UInt64>) -> Bool {
        switch state.authentication?.basis {
        case nil: return false
        case .delegationToken(let id): return core.metadata.credentials.delegationToken(id) == nil
        case .user(let user):
            // Without the nodes' connections there would be no quorum to undo a mistaken change.
            let security = core.configuration.security
            if user == security.controllers?.user || user == security.brokers?.user { return false }
            return times[user].map { state.caller.connectionTime <= $0 } ?? false
        }
    }
}

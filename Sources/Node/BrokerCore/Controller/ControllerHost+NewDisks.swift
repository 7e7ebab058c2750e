internal import Base
internal import ClusterMetadata
internal import LogStorage
internal import RaftController
internal import RecordFormat
internal import Transport

/// The start of a node whose disks are not those that the cluster knows.
extension ControllerHost {
    /// How long a broker waits to be a voter again. A leader that runs Kafka never makes it one.
    private static let rejoinMilliseconds: Int64 = 10_000
    private static let rejoinCheckMilliseconds: Int64 = 50

    /// Calls `proceed` when a voter with a new disk votes again; at once for all other nodes. A node that
    /// were ready earlier would invite the replacement of the next disk, which would end the majority.
    package func afterRejoining(deadline: UInt64? = nil, _ proceed: @escaping () -> Void) {
        let deadline = deadline ?? core.lane.moment(afterMilliseconds: Self.rejoinMilliseconds)
        guard controller.isRejoining, core.lane.now < deadline else { return proceed() }
        core.lane.schedule(afterMilliseconds: Self.rejoinCheckMilliseconds) { [weak self] in
            guard let self, membership.state != .ended else { return }
            afterRejoining(deadline: deadline, proceed)
        }
    }

    /// Logs if the broker is about to register without log directories that it has had.
    /// - Returns: whether it has logged that.
    func warnAboutMissingDirectories() -> Bool {
        let store = core.logs.store
        guard membership.state == .registering, store.lastBrokerEpoch == nil,
            let known = image.brokers[core.nodeID]?.directories
        else { return false }
        let present = store.directories.compactMap(\.properties.directoryID)
        let missing = known.filter { !present.contains($0) }
        if missing.isEmpty { return false }
        core.logger.log(
            .warn, "log directories of this broker are missing",
            [
                LogField("missing", missing.map(\.description).joined(separator: ",")),
                LogField("paths", core.configuration.directoryPaths.joined(separator: ",")),
                LogField("reason", "a disk is new or not mounted, or another process has this node.id"),
            ])
        return true
    }
}

internal import ClusterMetadata
internal import LogStorage
internal import RecordFormat
internal import Replication
internal import Settings

/// Where a consumer is whose replicas are chosen by rack.
struct ConsumerPlace: Sendable {
    /// The rack from `client.rack` or `dmq.client.racks`; never this broker's rack.
    let rack: String
    /// The name of the listener over which the consumer reaches brokers.
    let listener: String

    /// The replica that the consumer is to read from instead of the leader; nil: the leader.
    func preferredReplica(
        of leader: LeaderReplica, from fetchOffset: Offset, _ core: LaneCore
    ) -> Int32? {
        guard leader.inSyncReplicas.count > 1, !core.peerView.isCutOff else { return nil }
        func rackOf(_ id: Int32) -> String? {
            guard let broker = core.metadata.brokers[id], !broker.isFenced,
                broker.endpoints.contains(where: { $0.name == listener })
            else { return nil }
            return broker.rack
        }
        guard leader.inSyncReplicas.contains(where: { rackOf($0) == rack }) else { return nil }
        let completeness = core.image(of: leader.partition).map { core.metadata.completeness(of: $0) }
        let uploaded = leader.log.isTiered ? CommittedLog(leader.partition, core.metadata) : nil
        let uploadedEnd = uploaded?.manifest.endOffset ?? .zero
        let isUploaded = leader.log.earliestOffset <= fetchOffset && fetchOffset < uploadedEnd
        return ReplicaSelector.nearest(
            to: rack, from: fetchOffset, isUploaded: isUploaded,
            leader.followerStatus(now: core.monotonicTime),
            rackOf: { completeness?.isComplete($0) == false ? nil : rackOf($0) })
    }
}

package import ClusterMetadata

/// What `PeerWatch` tells the lanes about this broker's contact with the rest of the cluster.
package struct PeerView: Sendable, Equatable {
    /// The active brokers that do not answer.
    package var silentPeers: Set<Int32> = []
    /// The controller does not answer.
    var isOutOfTouch = false
    /// A peer knows that other brokers lead in place of this one.
    var isDeposed = false
    /// False under a controller of Kafka, which would never end a demotion.
    var honorsDemotions = true

    /// Whether other brokers may have taken over without this one learning of it.
    package var isCutOff: Bool { isDeposed || isOutOfTouch && !silentPeers.isEmpty }

    /// Whether the leader of a partition steps down. It does not if no other replica could take over.
    func deposesLeader(of partition: PartitionImage) -> Bool {
        if isDeposed { return partition.replicas.count > 1 }
        return isOutOfTouch && partition.inSyncReplicas.contains(where: silentPeers.contains)
    }

    /// The leader that this broker tells its clients.
    package func advertisedLeader(of partition: PartitionImage, by nodeID: Int32) -> Int32 {
        let hasSteppedDown = partition.leader == nodeID && deposesLeader(of: partition)
        return hasSteppedDown ? PartitionImage.noLeader : partition.leader
    }
}

extension LaneCore {
    /// Whether the metadata name this broker as the leader of a partition, but it has stepped down.
    func hasSteppedDown(from partition: PartitionImage) -> Bool {
        advertisedLeader(of: partition) != partition.leader
    }

    /// The leader that clients are told.
    package func advertisedLeader(of partition: PartitionImage) -> Int32 {
        peerView.advertisedLeader(of: partition, by: nodeID)
    }
}

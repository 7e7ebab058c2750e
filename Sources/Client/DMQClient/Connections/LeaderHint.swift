internal import KafkaProtocol
internal import NodeLinks
internal import RecordFormat

/// The new leader of a partition, as named in the error response of its former leader (KIP-951). The client
/// can go there without refreshing the metadata first.
struct LeaderHint {
    let partition: TopicPartition
    let leader: Int32
    let leaderEpoch: LeaderEpoch
    /// Nil if the response names the leader without its address.
    let endpoint: NodeAddress?

    /// - Returns: nil if the response names no leader.
    init?(
        _ answer: ProduceResponse.PartitionProduceResponse, _ partition: TopicPartition,
        _ endpoints: [ProduceResponse.NodeEndpoint]
    ) {
        let told = answer.currentLeader
        let endpoint = endpoints.first { $0.nodeID == told.leaderID }
        self.init(partition, told.leaderID, told.leaderEpoch, endpoint.map { ($0.host, $0.port) })
    }

    /// - Returns: nil if the response names no leader.
    init?(
        _ answer: FetchResponse.PartitionData, _ partition: TopicPartition,
        _ endpoints: [FetchResponse.NodeEndpoint]
    ) {
        let told = answer.currentLeader
        let endpoint = endpoints.first { $0.nodeID == told.leaderID }
        self.init(partition, told.leaderID, told.leaderEpoch, endpoint.map { ($0.host, $0.port) })
    }

    private init?(
        _ partition: TopicPartition, _ leader: Int32, _ epoch: LeaderEpoch, _ address: (String, Int32)?
    ) {
        if leader < 0 || epoch.rawValue < 0 { return nil }
        self.partition = partition
        self.leader = leader
        leaderEpoch = epoch
        endpoint = address.flatMap { host, port in
            UInt16(exactly: port).map { NodeAddress(host: host, port: $0) }
        }
    }
}

extension MetadataCache {
    /// Takes over a hint if its leader epoch is newer. Otherwise two brokers that name each other would be
    /// asked in turns without an end.
    /// - Returns: whether the partition has another leader now whose address is known.
    func applyLeaderHint(_ hint: LeaderHint) -> Bool {
        guard let known = leader(of: hint.partition),
            known.leaderEpoch.rawValue < hint.leaderEpoch.rawValue,
            brokers[hint.leader] != nil || hint.endpoint != nil
        else { return false }
        if let endpoint = hint.endpoint { learn(endpoint, of: hint.leader) }
        replace(
            PartitionDescription(
                partition: known.partition, leader: hint.leader, leaderEpoch: hint.leaderEpoch,
                replicas: known.replicas, inSyncReplicas: known.inSyncReplicas,
                offlineReplicas: known.offlineReplicas, incompleteReplicas: known.incompleteReplicas),
            of: hint.partition.topic)
        return true
    }
}

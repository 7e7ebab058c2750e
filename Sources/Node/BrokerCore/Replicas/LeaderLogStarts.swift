internal import KafkaProtocol
internal import NodeLinks
internal import RecordFormat
internal import Replication

/// Finds out where the logs of a leader start. A follower that is behind that offset goes on there, but Kafka
/// does not send it with OFFSET_OUT_OF_RANGE.
enum LeaderLogStarts {
    /// The timestamp with which ListOffsets asks for the log start offset.
    private static let earliest: Int64 = -2

    /// - Parameter done: called once, with the response and those of the offsets that the leader has named.
    static func complete(
        _ response: ReplicaFetchResponse, from leader: Int32, _ core: LaneCore,
        _ done: @escaping (ReplicaFetchResponse) -> Void
    ) {
        guard let peer = core.peer(leader) else { return done(response) }
        var request = ListOffsetsRequest(replicaID: core.nodeID, topics: [])
        var places: [TopicPartition: Int] = [:]
        for (place, fetched) in response.partitions.enumerated() {
            guard case .failed(.offsetOutOfRange) = fetched.result,
                let epoch = core.replicas.follower(of: fetched.partition)?.leaderEpoch
            else { continue }
            places[fetched.partition] = place
            let asked = ListOffsetsRequest.ListOffsetsPartition(
                partitionIndex: fetched.partition.partition, currentLeaderEpoch: epoch, timestamp: earliest)
            request.topics.append(.init(name: fetched.partition.topic, partitions: [asked]))
        }
        // On a connection of its own: markers on a shared one may wait for this very follower.
        core.peers.askWaiting(request, version: 7, of: peer, milliseconds: PeerLinks.answerMilliseconds) {
            var completed = response
            for topic in (try? $0.get())?.body.topics ?? [] {
                for found in topic.partitions {
                    core.peers.noteRefusal(found.errorCode, of: .listOffsets)
                    let partition = TopicPartition(topic: topic.name, partition: found.partitionIndex)
                    if found.errorCode == .none, let place = places[partition] {
                        completed.partitions[place].logStartOffset = found.offset
                    }
                }
            }
            done(completed)
        }
    }
}

internal import Base
internal import KafkaProtocol
internal import NodeLinks
internal import RaftController
internal import RecordFormat
internal import Settings

/// Asks which nodes follow the metadata log. Kafka answers that too.
enum RecentFetches {
    /// A node that runs fetches several times in this time.
    static func milliseconds(_ settings: SettingValues) -> Int64 {
        max(1_000, Int64(settings[BrokerSettings.quorumFetchMilliseconds]))
    }

    /// - Parameter done: gets nil if no leader has answered.
    static func ask(
        _ controller: PeerBroker, _ links: PeerLinks, within milliseconds: Int64,
        _ done: @escaping ([(id: Int32, directory: DirectoryID)]?) -> Void
    ) {
        let request = DescribeQuorumRequest(topics: [
            .init(topicName: MetadataLog.topic, partitions: [.init(partitionIndex: 0)])
        ])
        links.ask(request, of: controller.id, at: controller.address, .voters, milliseconds: milliseconds) {
            guard let quorum = (try? $0.get())?.body.topics.first?.partitions.first, quorum.errorCode == .none
            else { return done(nil) }
            let all = quorum.currentVoters + quorum.observers
            // The leader's own entry has the time of its clock.
            let now = max(0, all.first { $0.replicaID == quorum.leaderID }?.lastFetchTimestamp ?? 0)
            let recent = max(0, now - milliseconds)...now
            done(
                all.filter { recent.contains($0.lastFetchTimestamp) }.map {
                    ($0.replicaID, $0.replicaDirectoryID)
                })
        }
    }
}

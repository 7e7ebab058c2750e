internal import Base
internal import KafkaProtocol
internal import RecordFormat

/// What a member of a classic group tells the leader: its topics, and the partitions that it had.
struct GroupSubscription {
    var topics: [String] = []
    var owned: Set<TopicPartition> = []
    var generation: Int32 = -1

    /// Version 1 has the partitions that a member keeps. The later ones add a generation, which the user data
    /// has too, and a rack.
    private static let version: Int16 = 1

    init(topics: [String], owned: Set<TopicPartition>, generation: Int32) {
        self.topics = topics
        self.owned = owned
        self.generation = generation
    }

    func encoded(for assignor: PartitionAssignor) throws(ClientError) -> [UInt8] {
        var subscription = ConsumerProtocolSubscription(topics: topics)
        switch assignor {
        case .range, .roundRobin: break
        case .sticky:
            if generation >= 0 {
                subscription.userData = StickyUserData.encode(owned, generation: generation)
            }
        case .cooperativeSticky:
            subscription.userData = StickyUserData.encode(generation: generation)
            subscription.ownedPartitions = NameDictionary(grouping: owned, by: \.topic).map {
                .init(topic: $0, partitions: $1.map(\.partition).sorted())
            }
        }
        do {
            return try subscription.encodedVersioned(Self.version)
        } catch {
            throw .configuration(setting: "topics", value: "\(topics.count) names", reason: "\(error)")
        }
    }

    /// Reads the subscription of another member. One that cannot be read is without topics, so that a faulty
    /// member does not stop the group.
    init(decoding metadata: [UInt8], for assignor: PartitionAssignor) {
        guard let read = try? ConsumerProtocolSubscription(decodingVersioned: metadata.span.bytes) else {
            return
        }
        topics = read.topics
        let userData = read.userData ?? []
        switch assignor {
        case .range, .roundRobin: break
        case .sticky:
            if let told = StickyUserData.decode(userData) { (owned, generation) = told }
        case .cooperativeSticky:
            owned = Set(
                read.ownedPartitions.flatMap { topic in
                    topic.partitions.map { TopicPartition(topic: topic.topic, partition: $0) }
                })
            generation =
                read.generationID >= 0 ? read.generationID : StickyUserData.decodeGeneration(userData) ?? -1
        }
    }

    func subscriber(_ id: String, _ instanceID: String?) -> GroupSubscriber {
        GroupSubscriber(
            id: id, instanceID: instanceID, topics: NameSet(topics), owned: owned, generation: generation)
    }
}

import Base
import KafkaProtocol
import RecordFormat
import Testing

@testable import ClusterMetadata

@Suite("The image of the metadata")
struct MetadataImageTests {
    @Test("random records add up to what a table of facts says, after each of them", arguments: 1...20)
    func model(seed: UInt64) throws {
        var records = RandomRecords(seed: seed)
        var image = MetadataImage()
        var model = MetadataModel()
        for step in 0..<400 {
            let record = records.next()
            try image.apply(record)
            model.apply(record)
            try #require(image.facts == model.facts, "seed \(seed), step \(step), \(record)")
        }
        let partitions = image.topics.all.flatMap(\.partitions)
        #expect(image.topics.partitionCount == partitions.count)
        var counts: [Int32: ReplicaCount] = [:]
        for partition in partitions {
            for (position, broker) in partition.replicas.enumerated() {
                counts[broker, default: ReplicaCount()].replicas += 1
                if position == 0 { counts[broker, default: ReplicaCount()].leaders += 1 }
            }
        }
        #expect(image.topics.replicaCounts == counts)
    }

    @Test("an image is made again by its records, and by its snapshot", arguments: 1...20)
    func records(seed: UInt64) throws {
        var records = RandomRecords(seed: seed)
        var image = MetadataImage()
        try image.apply(.featureLevel(FeatureLevelRecord(name: "metadata.version", featureLevel: 21)))
        for _ in 0..<300 { try image.apply(records.next()) }
        var again = MetadataImage()
        for record in image.records() { try again.apply(record) }
        #expect(again == image)
        let (read, time) = try snapshot(bytes(of: image))
        #expect(read == image)
        #expect(time == Timestamp(77))
    }

    @Test("the delta names exactly what differs", arguments: 1...20)
    func delta(seed: UInt64) throws {
        var records = RandomRecords(seed: seed)
        var image = MetadataImage()
        for _ in 0..<100 { try image.apply(records.next()) }
        for _ in 0..<20 {
            let before = image
            var delta = MetadataDelta()
            for _ in 0..<10 { try image.apply(records.next(), noting: &delta) }
            let old = Set(before.topics.all.map(\.id))
            let new = Set(image.topics.all.map(\.id))
            #expect(Set(delta.deletedTopics.keys) == old.subtracting(new))
            #expect(Set(delta.topics.filter(\.value.isNew).keys) == new.subtracting(old))
            for id in old.union(new) {
                let was = before.topics[id]?.partitions ?? []
                let isNow = image.topics[id]?.partitions ?? []
                for number in isNow.indices where number >= was.count || was[number] != isNow[number] {
                    #expect(delta.topics[id]?.partitions.contains(Int32(number)) ?? false)
                }
            }
            let coordination = CoordinationDelta(from: before.coordination, to: image.coordination)
            #expect(coordination.sessions.isSubset(of: delta.coordination.sessions))
            #expect(delta.coordination.leases.isSuperset(of: coordination.leases))
            #expect(delta.coordination.keys.isSuperset(of: coordination.keys))
            for broker in Int32(1)...6 where before.brokers[broker] != image.brokers[broker] {
                #expect(delta.changedBrokers.contains(broker))
            }
        }
    }

    @Test("no batch of a snapshot is longer than a reader takes, however long the values are")
    func longValues() throws {
        var image = MetadataImage()
        for number in 0..<600 {
            let key = KeyImage(value: String(repeating: "x", count: 16_000), version: 1, session: nil)
            try image.apply(CoordinationRecord.key("k\(number)", key).record)
        }
        var longest = 0
        let id = MetadataSnapshotID(endOffset: Offset(100), epoch: LeaderEpoch(3))
        MetadataSnapshotWriter.write(image, id, lastTimestamp: Timestamp(77), now: Timestamp(88)) {
            longest = max(longest, $0.count)
        }
        #expect(longest <= MetadataBatch.maximumByteCount)
        #expect(try snapshot(bytes(of: image)).0 == image)
    }

    private func coordination(_ resource: String, _ name: String, _ value: String) -> MetadataRecord {
        .configuration(ConfigRecord(resourceType: 100, resourceName: resource, name: name, value: value))
    }

    @Test("records that do not fit are refused and change nothing")
    func refused() throws {
        var image = MetadataImage()
        let id = TopicID(UniqueID(high: 5, low: 5))
        try image.apply(.topic(TopicRecord(name: "a", topicID: id)))
        let before = image
        let other = TopicID(UniqueID(high: 6, low: 6))
        let bad: [MetadataRecord] = [
            .topic(TopicRecord(name: "a", topicID: other)), .topic(TopicRecord(name: "b", topicID: id)),
            .removeTopic(RemoveTopicRecord(topicID: other)),
            .partition(PartitionRecord(partitionID: 1, topicID: id, replicas: [1], inSyncReplicas: [1])),
            .partitionChange(PartitionChangeRecord(partitionID: 0, topicID: id)),
            .fenceBroker(FenceBrokerRecord(id: 3, epoch: 1)),
            .unregisterBroker(UnregisterBrokerRecord(brokerID: 3, brokerEpoch: 1)),
            .featureLevel(FeatureLevelRecord(name: "metadata.version", featureLevel: 99)),
            coordination("leases", "a", "1 AAAAAAAAAAAAAAAAAAAAAQ"), coordination("leases", "a", "x"),
            coordination("keys", "a", "1 -"), coordination("keys", "a", "1 AAAAAAAAAAAAAAAAAAAAAQ x"),
            coordination("sessions", "a", "1000 x"), coordination("queues", "a", "1"),
        ]
        for record in bad {
            #expect(throws: MetadataImageError.self) { try image.apply(record) }
        }
        #expect(image == before)
    }

    @Test("what a Kafka directory says of access is counted, for a warning where it is not enforced")
    func credentials() throws {
        var image = MetadataImage()
        #expect(image.credentials.summary == nil && image.accessControl.summary == nil)
        for number in 1...2 as ClosedRange<UInt64> {
            try image.apply(
                .accessControlEntry(AccessControlEntryRecord(id: UniqueID(high: 0, low: number))))
        }
        #expect(image.accessControl.summary == "2 access control entries")
        for (user, mechanism) in [("u", 1), ("u", 2), ("v", 1)] as [(String, Int8)] {
            try image.apply(
                .userScramCredential(UserScramCredentialRecord(name: user, mechanism: mechanism)))
        }
        try image.apply(.delegationToken(DelegationTokenRecord(tokenID: "t")))
        #expect(image.credentials.userNames == ["u", "v"])
        #expect(
            image.credentials.summary == "1 delegation token")
    }

    @Test("SCRAM credentials are replaced and removed, and their common shape follows")
    func scramCredentials() throws {
        var image = MetadataImage()
        func set(_ user: String, _ mechanism: Int8, iterations: Int32, key: UInt8) throws {
            try image.apply(
                .userScramCredential(
                    UserScramCredentialRecord(
                        name: user, mechanism: mechanism, salt: [1, 2], storedKey: [key], serverKey: [key],
                        iterations: iterations)))
        }
        #expect(image.credentials.sharedSecret == nil && image.credentials.commonScramShape() == nil)
        try set("b", 1, iterations: 4096, key: 1)
        try set("c", 1, iterations: 4096, key: 2)
        try set("a", 2, iterations: 8192, key: 3)
        #expect(image.credentials.sharedSecret == [3])
        #expect(image.credentials.commonScramShape()?.iterations == 4096)
        #expect(image.credentials.commonScramShape(2)?.iterations == 8192)
        let sameUsers = image.credentials
        try set("b", 1, iterations: 5000, key: 1)
        try set("b", 1, iterations: 4096, key: 1)
        #expect(image.credentials == sameUsers)
        try image.apply(.removeUserScramCredential(.init(name: "a", mechanism: 2)))
        #expect(image.credentials.sharedSecret == [1] && image.credentials.commonScramShape(2) == nil)
        #expect(image.credentials.scramCredential(of: "b", 1)?.iterations == 4096)
        var copy = MetadataImage()
        for record in image.records() { try copy.apply(record) }
        #expect(copy == image)
    }

    @Test("names that metrics cannot tell apart are found")
    func lookalikes() throws {
        var image = MetadataImage()
        try image.apply(.topic(TopicRecord(name: "a.b", topicID: TopicID(UniqueID(high: 1, low: 9)))))
        #expect(image.topics.lookalike(of: "a_b") == "a.b")
        #expect(image.topics.lookalike(of: "a.b") == nil)
        #expect(image.topics.lookalike(of: "ab") == nil)
        try image.apply(.removeTopic(RemoveTopicRecord(topicID: TopicID(UniqueID(high: 1, low: 9)))))
        #expect(image.topics.lookalike(of: "a_b") == nil)
        #expect(image == MetadataImage())
    }

    @Test("eligible leaders are forgotten for one topic or for all, and only partitions that had some change")
    func clearedEligibleLeaders() throws {
        var image = MetadataImage()
        try image.apply(.featureLevel(FeatureLevelRecord(name: "metadata.version", featureLevel: 23)))
        let ids = (1...3).map { TopicID(UniqueID(high: 1, low: $0)) }
        for (id, eligible) in zip(ids, [[2], [3], nil] as [[Int32]?]) {
            try image.apply(.topic(TopicRecord(name: "t\(id.rawValue.low)", topicID: id)))
            try image.apply(
                .partition(
                    PartitionRecord(
                        partitionID: 0, topicID: id, replicas: [1, 2, 3], inSyncReplicas: [1], leader: 1,
                        eligibleLeaderReplicas: eligible)))
        }
        func clear(_ name: String) throws -> Set<TopicID> {
            var delta = MetadataDelta()
            let record = ClearEligibleLeaderReplicasRecord(topicName: name)
            let bytes = try MetadataRecord.clearEligibleLeaders(record).encoded(image.metadataVersion)
            try image.apply(try MetadataRecord(decoding: bytes.span.bytes), noting: &delta)
            return Set(delta.topics.keys)
        }
        #expect(throws: MetadataImageError.unknownTopicName("none")) { try clear("none") }
        #expect(try clear("t1") == [ids[0]])
        #expect(image.topics[ids[0], 0]?.eligibleLeaders == [])
        #expect(image.topics[ids[0], 0]?.partitionEpoch == 0)
        #expect(image.topics[ids[1], 0]?.eligibleLeaders == [3])
        #expect(try clear("") == [ids[1]])
        #expect(image.topics[ids[2], 0]?.partitionEpoch == -1)
    }

    @Test(
        "as many replicas must be in sync as is set, or all; those that are being added do not count",
        arguments: [
            (configured: 2, replicas: 3, adding: 0, needed: 2), (2, 1, 0, 1), (3, 2, 0, 2), (2, 3, 2, 1),
            (2, 4, 2, 2), (1, 3, 0, 1), (2, 1, 1, 1),
        ])
    func minimumInSync(configured: Int, replicas: Int, adding: Int, needed: Int) {
        #expect(
            PartitionImage.minimumInSyncReplicas(configured, replicas: replicas, adding: adding) == needed)
    }

    @Test("a transaction is applied at its end, or not at all")
    func transactions() {
        var transaction = MetadataTransaction()
        let record = MetadataRecord.noOperation(NoOpRecord())
        #expect(transaction.acceptRecord(record) == [record])
        #expect(transaction.acceptRecord(.beginTransaction(BeginTransactionRecord(name: "x"))).isEmpty)
        #expect(transaction.isOpen)
        #expect(transaction.acceptRecord(record).isEmpty)
        #expect(transaction.acceptRecord(record).isEmpty)
        #expect(transaction.acceptRecord(.endTransaction(EndTransactionRecord())) == [record, record])
        #expect(!transaction.isOpen)
        _ = transaction.acceptRecord(.beginTransaction(BeginTransactionRecord()))
        _ = transaction.acceptRecord(record)
        #expect(transaction.acceptRecord(.abortTransaction(AbortTransactionRecord())).isEmpty)
        #expect(transaction.acceptRecord(record) == [record])
    }

    @Test("a kind of quota exists until its last entity loses it")
    func kindsOfQuotas() throws {
        var image = MetadataImage()
        let key = "producer_byte_rate"
        let steps: [(user: String, value: Double?, exists: Bool)] = [
            ("a", nil, false), ("a", 1, true), ("a", 2, true), ("b", 1, true), ("a", nil, true),
            ("a", nil, true), ("b", nil, false),
        ]
        for step in steps {
            let entity = ClientQuotaEntity(user: step.user, clientID: nil)
            try image.apply(.clientQuota(entity.record(key, step.value)))
            #expect(image.clientQuotas.hasQuota(key) == step.exists)
        }
        #expect(image.clientQuotas == ClientQuotasImage())
    }

    @Test("quotas are found by filters as KIP-546 has them")
    func quotas() throws {
        var image = MetadataImage()
        for (user, client) in [("u", "c"), ("u", nil), (nil, "c")] as [(String?, String?)] {
            let entity = ClientQuotaEntity(user: user, clientID: client)
            try image.apply(.clientQuota(entity.record("producer_byte_rate", 5)))
        }
        let alone = ClientQuotaEntity([.init(type: "user", name: "u")])
        try image.apply(.clientQuota(alone.record("producer_byte_rate", 7)))
        func count(_ components: [ClientQuotaFilter.Component], strict: Bool = false) -> Int {
            image.clientQuotas.matching(ClientQuotaFilter(components: components, isStrict: strict)).count
        }
        #expect(count([]) == 4)
        #expect(count([], strict: true) == 0)
        #expect(count([.init(type: "user", match: .exactly("u"))]) == 3)
        #expect(count([.init(type: "user", match: .exactly("u"))], strict: true) == 1)
        #expect(count([.init(type: "user", match: .defaultName)]) == 1)
        #expect(count([.init(type: "client-id", match: .any)]) == 3)
        #expect(count([.init(type: "ip", match: .any)]) == 0)
    }
}

/// The bytes of a snapshot of `image`.
func bytes(of image: MetadataImage) -> [UInt8] {
    var bytes: [UInt8] = []
    let id = MetadataSnapshotID(endOffset: Offset(100), epoch: LeaderEpoch(3))
    MetadataSnapshotWriter.write(image, id, lastTimestamp: Timestamp(77), now: Timestamp(88)) {
        bytes += $0
    }
    return bytes
}

/// What a snapshot's bytes hold.
func snapshot(_ bytes: [UInt8]) throws -> (MetadataImage, Timestamp) {
    var reader = MetadataSnapshotReader()
    var position = 0
    while position < bytes.count {
        let rest = bytes.span.bytes.extracting(position..<bytes.count)
        let header = try RecordBatchHeader(parsing: rest)
        guard header.byteCount <= rest.byteCount else { throw MetadataSnapshotError.missingFooter }
        try reader.readBatch(rest.extracting(0..<header.byteCount), header: header)
        position += header.byteCount
    }
    return try reader.finish()
}

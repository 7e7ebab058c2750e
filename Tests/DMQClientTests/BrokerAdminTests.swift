import Testing

@testable import DMQClient

@Suite("Admin calls at a real broker", .timeLimit(.minutes(3)))
struct BrokerAdminTests {
    @Test("groups have settings, and are listed with the other resources")
    func resources() async throws {
        try await BrokerUnderTest.embedded { client, _ in
            let admin = Admin(client)
            let name = "consumer.session.timeout.ms"
            try await BrokerUnderTest.createTopic("t", partitions: 1, client)
            try await admin.alterSettings(of: .group("g"), [(name, .set("50000"))])
            #expect(try await admin.describeSettings(of: .group("g"), names: [name]).first?.value == "50000")
            let listed = Set(try await admin.listConfigResources())
            #expect(listed.isSuperset(of: [.topic("t"), .group("g"), .broker(1)]))
        }
    }

    @Test("a client that has only looked at a topic does not bring it back after its deletion")
    func deletedTopic() async throws {
        try await BrokerUnderTest.embedded { client, _ in
            let admin = Admin(client)
            try await BrokerUnderTest.createTopic("gone", partitions: 1, client)
            _ = try await client.topic("gone")
            _ = try await admin.deleteTopics(["gone"])
            for topic in try await admin.listDeletedTopics() { try await admin.purge(topic) }
            let _: Void = try await client.perform { core, done in core.metadata.refresh(until: .max, done) }
            // A creation would be answered after the one that the refresh had caused.
            try await BrokerUnderTest.createTopic("later", partitions: 1, client)
            #expect(Set(try await admin.describeTopics().keys) == ["later"])
        }
    }

    @Test("possible leaders and the ends of leader epochs are described")
    func leaders() async throws {
        try await BrokerUnderTest.embedded(settings: ["max.request.partition.size.limit": "2"]) { client, _ in
            let admin = Admin(client)
            try await BrokerUnderTest.createTopic("t", partitions: 3, client)
            let candidates = try await admin.describeLeaderCandidates(of: "t")
            #expect(candidates.mapValues(\.inSyncReplicas) == [0: [1], 1: [1], 2: [1]])
            let place = try await Producer(client).send("one", to: .text("t")).partition
            #expect(try await admin.endOffset(of: LeaderEpoch(0), in: place) == Offset(1))
            #expect(try await admin.endOffset(of: LeaderEpoch(9), in: place) == nil)
        }
    }

    @Test("the failure of a name that only looks like a topic's neither hides nor borrows its result")
    func lookalikes() async throws {
        try await BrokerUnderTest.embedded { client, _ in
            let (admin, names) = (Admin(client), ["\u{212A}YC", "KYC"])
            await #expect(throws: ClientError.self) {
                try await admin.createTopics(names.map { NewTopic($0) })
            }
            try await BrokerUnderTest.createTopic("KYC", partitions: 1, client)
            await #expect(throws: ClientError.self) { try await admin.deleteTopics(names) }
            #expect(try await admin.describeTopics(names)["KYC"]?.get().partitions.count == 1)
        }
    }

    @Test("a static member that has stopped can be removed")
    func staticMember() async throws {
        try await BrokerUnderTest.run { client, prefix in
            let (admin, topic, group) = (Admin(client), prefix + "t", prefix + "g")
            try await BrokerUnderTest.createTopic(topic, partitions: 1, client)
            try await Producer(client).send("one", to: .text(topic))
            var configuration = GroupConsumerConfiguration(groupID: group, topics: [topic])
            configuration.instanceID = "one"
            configuration.start = .earliest
            try await client.withGroupConsumer(configuration) { try await $0.records.first { _ in true } }
            #expect(try await admin.describeGroup(group).members.count == 1)
            try await admin.removeMember(instanceID: "one", from: group)
            #expect(try await admin.describeGroup(group).members.isEmpty)
        }
    }
}

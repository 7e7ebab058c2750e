import KafkaProtocol
import NodeLinks
import RecordFormat
import Testing

@testable import DMQClient

/// An admin call, and the releases of Kafka that it needs.
struct AdminCall: CustomTestStringConvertible, Sendable {
    let name: String
    let first: KafkaRelease
    let run: @Sendable (Client, Admin) async throws -> Void

    init(
        _ name: String, since first: KafkaRelease = .kafka21,
        _ run: @escaping @Sendable (Client, Admin) async throws -> Void
    ) {
        self.name = name
        self.first = first
        self.run = run
    }

    var testDescription: String { name }

    private static let partition = TopicPartition(topic: "t", partition: 0)

    /// Every call of `Admin`, and the other calls of a client.
    static let all: [AdminCall] = topics() + groups() + cluster() + transactions()

    private static func topics() -> [AdminCall] {
        [
            AdminCall("createTopics") { _, admin in
                let made = try await admin.createTopics([NewTopic("new", partitions: 2, replicationFactor: 1)]
                )
                _ = try #require(made["new"]).get()
            },
            AdminCall("createTopics with defaults") { _, admin in
                _ = try #require(try await admin.createTopics([NewTopic("new")])["new"]).get()
                let topic = try #require(try await admin.describeTopics(["new"])["new"]).get()
                #expect(topic.partitions.count == 3)
            },
            AdminCall("deleteTopics") { _, admin in
                _ = try #require(try await admin.deleteTopics(["t"])["t"]).get()
                #expect(try await admin.describeTopics().isEmpty)
            },
            AdminCall("createPartitions") { _, admin in
                try #require(try await admin.createPartitions(["t": 2])["t"]).get()
            },
            AdminCall("describeTopics") { _, admin in
                let found = try await admin.describeTopics().keys.sorted()
                #expect(found == ["t"])
            },
            AdminCall("deleteRecords") { _, admin in
                _ = try #require(try await admin.deleteRecords([partition: Offset(1)])[partition]).get()
            },
            AdminCall("describeSettings") { _, admin in
                let found = try await admin.describeSettings(of: .topic("t"), documentation: true).count
                #expect(found == 2)
            },
            AdminCall("alterSettings") { _, admin in
                try await admin.alterSettings(of: .topic("t"), [("a", .set("5")), ("b", .delete)])
                let entries = try await admin.describeSettings(of: .topic("t"))
                #expect(entries.map { "\($0.name)=\($0.value ?? "")" } == ["a=5"])
            },
            AdminCall("offsets") { client, _ in
                let found = try await client.offsets([partition], .latest).count
                #expect(found == 1)
            },
            AdminCall("produce and consume") { client, _ in
                try await Producer(client).send(topic: "t", key: nil, value: bytes("x"))
                let consumer = try Consumer(client)
                consumer.assign([partition: .earliest])
                var reading = consumer.records.makeAsyncIterator()
                #expect(text(try await reading.next()?.value) == "x")
            },
        ]
    }

    private static func groups() -> [AdminCall] {
        [
            AdminCall("listGroups") { _, admin in
                let found = try await admin.listGroups().found.map(\.id)
                #expect(found == ["g"])
            },
            AdminCall("listGroups by state") { _, admin in
                let found = try await admin.listGroups(states: ["Empty"]).found.map(\.state)
                #expect(found == ["Empty"])
            },
            AdminCall("describeGroup") { _, admin in
                let found = try await admin.describeGroup("g").state
                #expect(found == "Empty")
            },
            AdminCall("deleteGroup") { _, admin in try await admin.deleteGroup("g") },
            AdminCall("setGroupOffsets, groupOffsets") { _, admin in
                let offset = GroupOffset(offset: Offset(5))
                try #require(try await admin.setGroupOffsets(of: "g", [partition: offset])[partition]).get()
                #expect(try await admin.groupOffsets(of: "g")[partition]?.offset == Offset(5))
            },
            AdminCall("deleteGroupOffsets", since: .kafka28) { _, admin in
                try #require(try await admin.deleteGroupOffsets(of: "g", [partition])[partition]).get()
            },
            AdminCall("GroupMember") { client, _ in
                let member = GroupMember(client, GroupConsumerConfiguration(groupID: "g", topics: ["t"]))
                #expect(try await member.join(topics: ["t"]) == [partition: nil])
                try await member.commit([partition: Offset(1)])
                await member.leave()
            },
        ]
    }

    private static func cluster() -> [AdminCall] {
        [
            AdminCall("describeCluster") { _, admin in
                let found = try await admin.describeCluster(includesFenced: true).brokers.map(\.id)
                #expect(found == [1])
            },
            AdminCall("describeLogDirectories") { _, admin in
                let found = try await admin.describeLogDirectories().found.map(\.path)
                #expect(found == ["/data"])
            },
            AdminCall("moveReplicas") { _, admin in
                try #require(try await admin.moveReplicas([partition], of: 1, to: "/d")[partition]).get()
            },
            AdminCall("electLeaders", since: .kafka28) { _, admin in
                try #require(try await admin.electLeaders(of: [partition])[partition]).get()
            },
            AdminCall("reassign", since: .kafka28) { _, admin in
                try #require(try await admin.reassign([partition: [1]])[partition]).get()
            },
            AdminCall("listReassignments", since: .kafka28) { _, admin in
                _ = try await admin.listReassignments()
            },
            AdminCall("describeQuotas", since: .kafka28) { _, admin in
                let found = try await admin.describeQuotas().map(\.entity.parts)
                #expect(found == [[.clientID: .defaults]])
            },
            AdminCall("alterQuotas", since: .kafka28) { _, admin in
                try await admin.alterQuotas(of: QuotaEntity([.user: .named("u")]), ["request_percentage": 5])
            },
            AdminCall("unregisterBroker", since: .kafka39) { _, admin in try await admin.unregisterBroker(1)
            },
            AdminCall("describeQuorum", since: .kafka39) { _, admin in
                let found = try await admin.describeQuorum().leaderID
                #expect(found == 1)
            },
            AdminCall("addVoter", since: .kafka39) { _, admin in
                try await admin.addVoter(
                    2, directoryID: .unassigned, listener: "C", endpoint: NodeAddress(host: "h", port: 1))
            },
            AdminCall("removeVoter", since: .kafka39) { _, admin in
                try await admin.removeVoter(2, directoryID: .unassigned)
            },
            AdminCall("updateFeatures", since: .kafka39) { _, admin in
                try await admin.updateFeatures(["metadata.version": 20])
            },
        ]
    }

    private static func transactions() -> [AdminCall] {
        [
            AdminCall("listTransactions", since: .kafka30) { _, admin in
                let found = try await admin.listTransactions().found.map(\.id)
                #expect(found == ["x"])
            },
            AdminCall("describeTransaction", since: .kafka30) { _, admin in
                let found = try await admin.describeTransaction("x").state
                #expect(found == "Ongoing")
            },
            AdminCall("describeProducers", since: .kafka28) { _, admin in
                let found = try await admin.describeProducers(of: [partition])[partition]
                #expect(try found?.get().map(\.producerID) == [ProducerID(5)])
            },
            AdminCall("abortTransaction") { _, admin in
                try await admin.abortTransaction(
                    of: ProducerID(5), epoch: ProducerEpoch(0), coordinatorEpoch: 0, on: partition)
            },
        ]
    }
}

@Suite("Brokers of Kafka 2.1, 2.8, 3.0 and 3.9")
struct KafkaReleaseTests {
    private func broker(_ versions: [APIKey: Int16]) throws -> FakeBroker {
        let broker = try FakeBroker(topics: ["t": 1], maximumVersions: versions)
        broker.state.withLock { state in
            state.settings["t"] = ["a": "1", "b": "2"]
            state.settings["1"] = ["num.partitions": "3", "default.replication.factor": "1"]
        }
        return broker
    }

    @Test(
        "every call works, or names the release that it needs", arguments: AdminCall.all,
        KafkaRelease.allCases)
    func calls(call: AdminCall, release: KafkaRelease) async throws {
        try await withClient(of: try broker(release.versions)) { client in
            do {
                try await call.run(client, Admin(client))
                #expect(release.rawValue >= call.first.rawValue, "it should be missing")
            } catch let error as ClientError {
                #expect(release.rawValue < call.first.rawValue, "\(error)")
                #expect("\(error)".contains("it needs Kafka"), "\(error)")
            }
        }
    }

    @Test("every call works with the newest versions", arguments: AdminCall.all)
    func newest(call: AdminCall) async throws {
        try await withClient(of: try broker([:])) { client in try await call.run(client, Admin(client)) }
    }
}

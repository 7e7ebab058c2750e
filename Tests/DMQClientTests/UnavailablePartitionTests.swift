import KafkaProtocol
import NodeLinks
import RecordFormat
import Testing

@testable import DMQClient

@Suite("Partitions that are not available")
struct UnavailablePartitionTests {
    private let partition = TopicPartition(topic: "t", partition: 0)

    /// The error of a record that is sent to partition 0.
    private func failure(_ broker: FakeBroker, after milliseconds: Int64 = 300) async throws -> ClientError? {
        try await withClient(of: broker) { client in
            var configuration = ProducerConfiguration()
            configuration.stallMilliseconds = milliseconds
            let producer = try Producer(client, configuration)
            do {
                try await producer.send(topic: "t", partition: 0, key: nil, value: bytes("x"))
                return nil
            } catch {
                return error as? ClientError
            }
        }
    }

    @Test("a record fails after the time-out of a stall, with partition, broker and reason")
    func fullDisk() async throws {
        let broker = try FakeBroker(topics: ["t": 1]) { api, _ in
            api == .produce ? .refuse(.kafkaStorageError) : nil
        }
        let error = try #require(try await failure(broker))
        guard
            case .deliveryTimedOut(partition, milliseconds: 300, mayBeWritten: _, lastError: let last?) =
                error
        else {
            Issue.record("\(error)")
            return
        }
        #expect(last.contains("KAFKA_STORAGE_ERROR") && last.contains("broker 1 (127.0.0.1:"))
    }

    @Test("a partition without a leader is named with the brokers of its replicas")
    func leaderless() async throws {
        let broker = try FakeBroker(topics: ["t": 1])
        broker.moveLeader(to: -1)
        let error = try #require(try await failure(broker))
        #expect("\(error)".contains("records to t-0 were not acknowledged within 300 ms"))
        #expect("\(error)".contains("it has no leader; its replica is on broker 1"))
    }

    @Test("a full buffer does not hide that nothing can be written")
    func buffer() async throws {
        let broker = try FakeBroker(topics: ["t": 1])
        broker.moveLeader(to: -1)
        try await withClient(of: broker, apiMilliseconds: 300) { client in
            var configuration = ProducerConfiguration()
            configuration.batchByteCount = 1000
            configuration.bufferByteCount = 10_000
            let producer = try Producer(client, configuration)
            await #expect(throws: ClientError.self) {
                // Without an end: each batch that fails makes room for the next one.
                while true { try await producer.enqueue(topic: "t", key: nil, value: bytes("some text")) }
            }
        }
    }

    @Test("a record is written if the partition accepts records again in time")
    func recovery() async throws {
        let broker = try FakeBroker(topics: ["t": 1]) { api, number in
            api == .produce && number < 5 ? .refuse(.kafkaStorageError) : nil
        }
        #expect(try await failure(broker, after: 30_000) == nil)
        #expect(try broker.records("t", 0).count == 1)
    }

    /// A broker whose partition 1 is led by another one, which is not there.
    private func halfCluster(_ reserved: ReservedPort) throws -> FakeBroker {
        let broker = try FakeBroker(topics: ["t": 2])
        broker.state.withLock { state in
            state.brokers[2] = reserved.port
            state.leaders[1] = 2
        }
        try broker.append("t", 0, [Record(offset: .zero, timestamp: Timestamp(1), value: [1])])
        return broker
    }

    @Test("offsets of the other partitions are found while a broker is down")
    func offsets() async throws {
        let reserved = ReservedPort()
        defer { reserved.release() }
        let broker = try halfCluster(reserved)
        // Without another in-sync replica that could take over.
        broker.state.withLock { $0.hasOnlyLeaders = true }
        try await withClient(of: broker) { client in
            let places = [0, 1].map { TopicPartition(topic: "t", partition: $0) }
            let found = try await client.availableOffsets(places, .latest)
            #expect(try found[places[0]]?.get().offset == Offset(1))
            guard case .failure(.unavailable(places[1], let reason))? = found[places[1]] else {
                Issue.record("\(found)")
                return
            }
            #expect(reason.hasPrefix("its leader cannot be reached: broker 2 (127.0.0.1:\(reserved.port)): "))
        }
    }

    @Test("a consumer reads the other partitions, and names those that it cannot read")
    func outages() async throws {
        let reserved = ReservedPort()
        defer { reserved.release() }
        let broker = try halfCluster(reserved)
        try await withClient(of: broker) { client in
            let consumer = try Consumer(client)
            let places = [0, 1].map { TopicPartition(topic: "t", partition: $0) }
            consumer.assign([places[0]: .earliest, places[1]: .earliest])
            #expect(try await consumer.poll(milliseconds: 5_000).map(\.partition) == [places[0]])
            var outages: [TopicPartition: ClientError] = [:]
            while outages.isEmpty { outages = try await consumer.outages(ofMilliseconds: 1) }
            #expect(outages.keys.sorted { $0.partition < $1.partition } == [places[1]])
        }
    }
}

@Suite("Brokers that cannot be reached, or are cut off")
struct BrokerChoiceTests {
    private let addresses = [NodeAddress(host: "a", port: 1), NodeAddress(host: "b", port: 2)]

    /// Collects what `FirstContact` reports.
    private final class Reports: @unchecked Sendable {
        // @unchecked: used by one thread.
        var all: [[String]] = []
    }

    @Test("it is reported once when all addresses have failed")
    func firstContact() {
        let reports = Reports()
        var contact = FirstContact(addresses) { reports.all.append($0) }
        contact.fail(addresses[0], ["a:1: refused"])
        #expect(reports.all.isEmpty)
        contact.fail(addresses[1], ["b:2: refused"])
        contact.fail(addresses[1], ["b:2: refused"])
        contact.timeOut([])
        #expect(reports.all == [["a:1: refused", "b:2: refused"]])
    }

    @Test("silence is reported too, and a connection ends the reports")
    func silence() {
        let reports = Reports()
        var silent = FirstContact(addresses) { reports.all.append($0) }
        silent.fail(addresses[0], ["a:1: refused"])
        silent.timeOut([])
        #expect(reports.all == [["a:1: refused", "b:2: no answer"]])
        var connected = FirstContact(addresses) { reports.all.append($0) }
        connected.succeed()
        connected.timeOut([])
        for address in addresses { connected.fail(address, ["lost"]) }
        #expect(reports.all.count == 1)
    }

    @Test("a node without the leader of the quorum is passed over")
    func cutOff() async throws {
        let first = try FakeBroker { api, _ in api == .describeQuorum ? .refuse(.notLeaderOrFollower) : nil }
        let second = try FakeBroker(nodeID: 2, cluster: first)
        defer { second.stop() }
        try await withClient(of: first) { client in
            let found = try await Admin(client).describeQuorum().leaderID
            #expect(found == 1)
        }
    }

    @Test("a request that one broker refuses goes to another one")
    func rotation() async throws {
        let first = try FakeBroker { api, _ in
            api == .findCoordinator ? .refuse(.coordinatorNotAvailable) : nil
        }
        let second = try FakeBroker(nodeID: 2, cluster: first)
        defer { second.stop() }
        try await withClient(of: first) { client in
            let found = try await Admin(client).describeGroup("g").coordinator
            #expect(found == 2)
        }
    }

    @Test("a broker that does not respond leaves time for another one, and for what is asked next")
    func paused() async throws {
        let first = try FakeBroker(topics: ["t": 1]) { api, _ in api == .findCoordinator ? .silence : nil }
        let second = try FakeBroker(nodeID: 2, cluster: first)
        defer { second.stop() }
        try await withClient(
            of: first, requestMilliseconds: 5_000, apiMilliseconds: 5_000, unavailableMilliseconds: 20
        ) { client in
            _ = try await client.topic("t")
            let found = try await Admin(client).describeGroup("g").coordinator
            #expect(found == 2)
        }
    }

    @Test("calls with a common end do not have a time-out each")
    func commonEnd() async throws {
        let broker = try FakeBroker { api, _ in api == .describeCluster ? .silence : nil }
        try await withClient(of: broker) { client in
            let admin = Admin(client).within(milliseconds: 100)
            // Each of them would otherwise take the ten seconds of a request.
            for _ in 0..<50 {
                await #expect(throws: ClientError.self) { try await admin.describeCluster() }
            }
            #expect(admin.limits.milliseconds == 1)
        }
    }

    @Test("several brokers are asked at once, and one that is down delays the others only briefly")
    func each() async throws {
        let broker = try FakeBroker(topics: ["t": 1])
        let reserved = ReservedPort()
        defer { reserved.release() }
        broker.state.withLock { $0.brokers[2] = reserved.port }
        try await withClient(of: broker) { client in
            let groups = try await Admin(client).listGroups()
            #expect(groups.found.map(\.id) == ["g"])
            #expect(groups.failures.map(\.broker) == [2])
        }
    }

    @Test("a topic that no broker knows is named, also if the broker says nothing more afterwards")
    func silence() async throws {
        let broker = try FakeBroker { api, number in api == .metadata && number > 2 ? .silence : nil }
        try await withClient(of: broker, apiMilliseconds: 5_000) { client in
            let error = await #expect(throws: ClientError.self) {
                _ = try await client.topic("missing", milliseconds: 5_000)
            }
            #expect(error?.code == .unknownTopicOrPartition, "\(error)")
        }
    }
}

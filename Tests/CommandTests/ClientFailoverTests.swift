import Base
import Testing

@_spi(Commands) @testable import DMQClient

/// The Swift client with three `dmq server` processes.
@Suite("The Swift client while brokers fail", .timeLimit(.minutes(3)))
struct ClientFailoverTests {
    private let partitions = (0..<3).map { TopicPartition(topic: "t", partition: $0) }

    /// Writes the numbers from 0 to each partition until it is cancelled.
    /// - Returns: how many records each partition got.
    private func write(_ client: Client, _ acknowledged: Locked<Int>) async throws -> Int {
        var configuration = ProducerConfiguration()
        // Small batches keep five requests in flight.
        configuration.batchByteCount = 256
        configuration.bufferByteCount = 16 << 10
        let producer = try Producer(client, configuration)
        try await producer.prepare(topic: "t")
        let failures = Locked<[String]>([])
        let completion: DeliveryCompletion = { result in
            if case .failure(let error) = result { failures.withLock { $0.append(error.fact) } }
            acknowledged.withLock { $0 += 1 }
        }
        var count = 0
        while !Task.isCancelled {
            for place in partitions {
                while try producer.tryEnqueue(
                    topic: "t", partition: place.partition, keyBytes: nil, valueBytes: Array("\(count)".utf8),
                    completion: completion) != .queued
                { await producer.room() }
            }
            count += 1
            await Task.yield()
        }
        try await producer.close()
        #expect(failures.withLock { $0.first } == nil)
        return count
    }

    private func wait(_ client: Client, until isDone: () async throws -> Bool) async throws {
        while (try? await isDone()) != true { try await client.pause(milliseconds: 50) }
    }

    private func describe(_ client: Client) async throws -> [PartitionDescription] {
        try await Admin(client).describeTopics(["t"])["t"]?.get().partitions ?? []
    }

    private func verify(_ count: Int, _ client: Client) async throws {
        let consumer = try Consumer(client)
        for place in partitions {
            try #require(try await client.offsets([place], .latest)[place]?.offset == Offset(Int64(count)))
            consumer.assign([place: .earliest])
            var next = 0
            for try await record in consumer.records.prefix(count) {
                if record.value != Array("\(next)".utf8) { break }
                next += 1
            }
            #expect(next == count, "\(place)")
        }
    }

    @Test("with brokers killed and leaders moved under load, nothing is lost, duplicated or reordered")
    func failover() async throws {
        let cluster = try ClusterProcesses(voters: [1, 2, 3]) { _ in ["dmq.lanes=1"] }
        defer { withExtendedLifetime(cluster) {} }
        let client = try Client(ClientConfiguration(bootstrapServers: (1...3).map(cluster.address)))
        let (admin, coordination) = (Admin(client), Coordination(client))
        let topic = NewTopic(
            "t", assignment: [[1, 2, 3], [2, 3, 1], [3, 1, 2]], settings: [("min.insync.replicas", "2")])
        try await wait(client) {
            _ = try await admin.createTopics([topic])
            return try await describe(client).map(\.inSyncReplicas.count) == [3, 3, 3]
        }
        let session = try await coordination.beginSession(timeoutMilliseconds: 600_000)
        let lease = try #require(try await coordination.acquireLease("writer", for: session))
        let acknowledged = Locked(0)
        let writer = Task { try await write(client, acknowledged) }
        defer { writer.cancel() }
        // More than the buffer holds of the other partitions, so that all three have to accept records.
        func waitForProgress() async throws {
            let goal = acknowledged.withLock { $0 } + 5_000
            try await wait(client) { acknowledged.withLock { $0 } >= goal }
        }
        let controller = Int(try await admin.describeQuorum().leaderID)
        for victim in [controller, controller % 3 + 1] {
            try await waitForProgress()
            cluster.stop(victim)
            #expect(try await coordination.lease("writer") == lease)
            try await waitForProgress()
            try cluster.startAgain(victim)
            try await wait(client) {
                _ = try await admin.electLeaders(of: partitions)
                let found = try await describe(client)
                return found.map(\.leader) == [1, 2, 3] && found.allSatisfy { $0.inSyncReplicas.count == 3 }
            }
        }
        try await waitForProgress()
        writer.cancel()
        try await verify(try await writer.value, client)
        await client.close()
    }
}

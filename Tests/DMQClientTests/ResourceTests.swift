import SystemIO
import Testing

@_spi(Commands) @testable import DMQClient

@Suite("Cancellation and bounded memory", .timeLimit(.minutes(3)))
struct ResourceTests {
    private static let kibibyte = [UInt8](repeating: 7, count: 1024)

    @Test("a stalled broker stops a producer at the size of its buffer, and waiting tasks can be cancelled")
    func stalledBroker() async throws {
        let requests = Watched(0)
        let broker = try FakeBroker(topics: ["t": 1]) { api, _ in
            if api != .produce { return nil }
            requests.update { $0 += 1 }
            return .silence
        }
        try await withClient(of: broker) { client in
            var configuration = ProducerConfiguration()
            configuration.bufferByteCount = 256 << 10
            let producer = try Producer(client, configuration)
            let sender = Task { _ = try await producer.send(Self.kibibyte, to: .bytes("t")) }
            await requests.wait { $0 > 0 }
            let taken = Watched(0)
            let endless = AsyncStream {
                taken.update { $0 += 1 }
                return Self.kibibyte
            }
            let writer = Task { _ = try await producer.send(contentsOf: endless, to: .bytes("t")) }
            await requests.wait { $0 >= 5 }
            while producer.accumulator.roomWaiterCount == 0 { try await client.pause(milliseconds: 5) }
            #expect((200...256).contains(taken.value))
            for task in [sender, writer] {
                task.cancel()
                let error = await #expect(throws: ClientError.self) { try await task.value }
                #expect(error?.fact == ClientError.cancelled.fact)
            }
            #expect(producer.accumulator.roomWaiterCount == 0)
        }
    }

    @Test("a group member fetches a bounded amount ahead of a slow handler")
    func slowHandler() async throws {
        try await BrokerUnderTest.run { client, prefix in
            let topic = prefix + "t"
            try await BrokerUnderTest.createTopic(topic, partitions: 1, client)
            let producer = try Producer(client)
            for _ in 0..<1_000 { try await producer.enqueue(topic: topic, key: nil, value: Self.kibibyte) }
            try await producer.close()
            var configuration = GroupConsumerConfiguration(groupID: prefix + "g", topics: [topic])
            configuration.start = .earliest
            configuration.fetching.prefetchByteCount = 64 << 10
            configuration.fetching.partitionByteCount = 32 << 10
            try await client.withGroupConsumer(configuration) { member in
                for try await record in member.records where record.offset.rawValue % 10 == 9 {
                    // A round trip to the broker, in which a fetch could be made too.
                    _ = try await client.offsets([record.partition], .latest)
                    let fetched = try #require(try await member.consumer.positions()[record.partition])
                    // The prefetched records, the response that passes the limit, and the one being read.
                    let limit: Int64 = 64 + 32 + 32
                    #expect(fetched.rawValue <= record.offset.rawValue + limit)
                    if record.offset == Offset(999) { break }
                }
            }
        }
    }

    @Test("closing a producer in a cancelled task delivers every record that was accepted")
    func shutdown() async throws {
        let broker = try FakeBroker(topics: ["t": 1])
        let accepted = Watched(0)
        try await withClient(of: broker) { client in
            var configuration = ProducerConfiguration()
            configuration.bufferByteCount = 64 << 10
            let producer = try Producer(client, configuration)
            let writer = Task {
                while true {
                    try await producer.enqueue(topic: "t", key: nil, value: Self.kibibyte)
                    accepted.update { $0 += 1 }
                    await Task.yield()
                }
            }
            let closer = Task {
                await accepted.wait { $0 > 200 }
                try await producer.close()
            }
            closer.cancel()
            try await closer.value
            await #expect(throws: ClientError.self) { try await writer.value }
        }
        #expect(try broker.records("t", 0).count == accepted.value)
    }

    @Test("cancelled consumers and watches leave no members, objects or connections")
    func leaks() async {
        // In a process of its own, because it counts descriptors.
        await #expect(processExitsWith: .success) {
            try await BrokerUnderTest.embedded { client, _ in try await ResourceTests.cancelRepeatedly(client)
            }
        }
    }

    private static func cancelRepeatedly(_ client: Client) async throws {
        try await Producer(client).send("one", to: .text("t"))
        try await cancelReaders(client, .classic)
        // The client may keep a few connections, each with two ends in this process. One that is left by
        // every round would take 40 descriptors.
        let limit = ProcessResources.openFileCount + 10
        for round in 0..<20 { try await cancelReaders(client, round % 2 == 0 ? .classic : .consumer) }
        try await wait(for: "descriptors to close", client) { ProcessResources.openFileCount <= limit }
        try await wait(for: "the client to forget its parts", client) {
            try await client.perform { core, done in done(.success(core.members.isEmpty)) }
        }
    }

    private struct Parts {
        weak var consumer: GroupConsumer?
        weak var member: (any AnyObject & Sendable)?
    }

    private static func cancelReaders(_ client: Client, _ groupProtocol: GroupProtocol) async throws {
        var configuration = GroupConsumerConfiguration(groupID: "\(groupProtocol)", topics: ["t"])
        configuration.groupProtocol = groupProtocol
        configuration.start = .earliest
        configuration.commitMilliseconds = nil
        let (waiting, parts) = (Watched(0), Watched(Parts()))
        try await withThrowingTaskGroup { [configuration] group in
            group.addTask {
                try await client.withGroupConsumer(configuration) { consumer in
                    parts.update { $0 = Parts(consumer: consumer, member: consumer.member) }
                    for try await _ in consumer.records { waiting.update { $0 += 1 } }
                }
            }
            group.addTask {
                for try await _ in Coordination(client).watchKey("k") { waiting.update { $0 += 1 } }
            }
            await waiting.wait { $0 >= 2 }
            group.cancelAll()
            try await group.waitForAll()
        }
        #expect(try await Admin(client).describeGroup(configuration.groupID).members.isEmpty)
        try await wait(for: "objects to be freed", client) {
            parts.value.consumer == nil && parts.value.member == nil
        }
    }

    private static func wait(for what: Comment, _ client: Client, _ isDone: () async throws -> Bool)
        async throws
    {
        for _ in 0..<6_000 {
            if try await isDone() { return }
            try await client.pause(milliseconds: 10)
        }
        try #require(try await isDone(), what)
    }
}

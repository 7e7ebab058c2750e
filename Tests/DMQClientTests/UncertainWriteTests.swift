import Base
import KafkaProtocol
import RecordFormat
import Testing

@testable import DMQClient

@Suite("Writes that may have happened")
struct UncertainWriteTests {
    private static let lateFaults: [Fault] = [
        .refuseAfterwards(.notEnoughReplicasAfterAppend), .refuseAfterwards(.requestTimedOut),
        .refuseAfterwards(.notLeaderOrFollower), .refuseAfterwards(.kafkaStorageError), .disconnectAfterwards,
    ]

    /// A broker with topic `t` whose first requests of an API have these faults.
    private func broker(_ failing: APIKey = .produce, _ faults: [Fault]) throws -> FakeBroker {
        try FakeBroker(topics: ["t": 1]) { api, number in
            api == failing && number < faults.count ? faults[number] : nil
        }
    }

    /// Sends one record, and returns its error.
    private func send(
        to broker: FakeBroker, _ configure: (inout ProducerConfiguration) -> Void = { _ in }
    ) async throws -> ClientError? {
        var configuration = ProducerConfiguration()
        configuration.lingerMilliseconds = 0
        configure(&configuration)
        return try await withClient(of: broker) { client in
            try await warm(client)
            let producer = try Producer(client, configuration)
            do throws(ClientError) {
                try await producer.send(topic: "t", key: nil, value: bytes("a"))
                return nil
            } catch {
                return error
            }
        }
    }

    @Test(
        "a record that times out after an error that follows the append may be written", arguments: lateFaults
    )
    func timeOut(fault: Fault) async throws {
        let broker = try FakeBroker(topics: ["t": 1]) { api, number in
            api != .produce ? nil : number == 0 ? fault : .refuse(.notEnoughReplicas)
        }
        let error = try await send(to: broker) { $0.stallMilliseconds = 50 }
        guard case .deliveryTimedOut(_, _, mayBeWritten: true, _)? = error else {
            Issue.record("\(String(describing: error))")
            return
        }
        #expect(try broker.records("t", 0).count == 1)
    }

    @Test("a record that may be written gets no new sequence number", arguments: lateFaults)
    func notRenumbered(fault: Fault) async throws {
        let broker = try broker(.produce, [fault, .refuse(.unknownProducerID)])
        #expect(try await send(to: broker)?.mayBeWritten == true)
        #expect(try broker.records("t", 0).count == 1)
    }

    @Test("the final refusal of a retry does not hide that the record may be written", arguments: lateFaults)
    func refusedRetry(fault: Fault) async throws {
        let broker = try broker(.produce, [fault, .refuse(.topicAuthorizationFailed)])
        let error = try #require(try await send(to: broker))
        #expect(error.mayBeWritten && error.recovery == .giveUp)
        #expect(
            error.fact.contains("may have been written") && error.fact.contains("TOPIC_AUTHORIZATION_FAILED"))
    }

    @Test(
        "without idempotence a record that may be written is sent again only on request",
        arguments: lateFaults)
    func notRepeated(fault: Fault) async throws {
        let careful = try broker(.produce, [fault])
        #expect(try await send(to: careful) { $0.isIdempotent = false }?.mayBeWritten == true)
        #expect(try careful.records("t", 0).count == 1)
        let eager = try broker(.produce, [fault])
        let error = try await send(to: eager) { ($0.isIdempotent, $0.allowsDuplicates) = (false, true) }
        #expect(error == nil)
        #expect(try eager.records("t", 0).count == 2)
    }

    @Test("refusals before the append are repeated without idempotence, and a final one is certain")
    func certainRefusals() async throws {
        let moving = try broker(.produce, [.refuse(.notLeaderOrFollower), .refuse(.unknownTopicOrPartition)])
        #expect(try await send(to: moving) { $0.acknowledgement = .leader } == nil)
        #expect(try moving.records("t", 0).count == 1)
        let refusing = try broker(.produce, [.refuse(.notEnoughReplicas), .refuse(.messageTooLarge)])
        let error = try await send(to: refusing) { $0.isIdempotent = false }
        #expect(error?.code == .messageTooLarge && error?.mayBeWritten == false)
    }

    @Test("of several failures, flush throws one that says that records may be written")
    func severalFailures() async throws {
        let broker = try broker(.produce, [.refuse(.messageTooLarge), .refuseAfterwards(.requestTimedOut)])
        try await withClient(of: broker) { client in
            var configuration = ProducerConfiguration()
            (configuration.isIdempotent, configuration.batchByteCount) = (false, 1)
            let producer = try Producer(client, configuration)
            for value in ["a", "b"] { try await producer.enqueue(topic: "t", key: nil, value: bytes(value)) }
            let error = await #expect(throws: ClientError.self) { try await producer.flush() }
            #expect(error?.mayBeWritten == true)
        }
    }

    @Test("a response to Produce is matched with the topic ID that was sent")
    func sentTopicID() async throws {
        let arrivals = Watched(0)
        let broker = try FakeBroker(topics: ["t": 1]) { api, _ in
            if api != .produce { return nil }
            arrivals.update { $0 += 1 }
            return .hold
        }
        try await withClient(of: broker) { client in
            let producer = try Producer(client)
            async let sent = producer.send(topic: "t", key: nil, value: bytes("a"))
            await arrivals.wait { $0 == 1 }
            // Another connection brings metadata in which the topic was created again.
            let other = try FakeBroker(nodeID: 2, cluster: broker)
            defer { other.stop() }
            while try broker.records("t", 0).isEmpty { await Task.yield() }
            let newID = TopicID(UniqueID(high: 8, low: 8))
            broker.state.withLock { $0.ids["t"] = newID }
            let _: Bool = try await client.perform { [port = other.port] core, completion in
                core.metadata.learn(NodeAddress(host: "127.0.0.1", port: port), of: 2)
                guard let link = core.connection(2) else { return completion(.failure(.closed)) }
                core.send(MetadataRequest(topics: []), to: link) { _ in
                    core.metadata.refresh(until: .max) { completion($0.map { true }) }
                }
            }
            #expect(try await client.topic("t").id == newID)
            broker.release()
            #expect(try await sent.offset == .zero)
        }
    }

    /// The error of a transaction with one record whose EndTxn requests have these faults.
    private func commit(_ faults: [Fault]) async throws -> ClientError? {
        try await withClient(of: try broker(.endTxn, faults)) { client in
            var configuration = ProducerConfiguration()
            configuration.transactionalID = "x"
            let producer = try Producer(client, configuration)
            return await #expect(throws: ClientError.self) {
                try await producer.withTransaction { _ in
                    try await producer.enqueue(topic: "t", key: nil, value: bytes("a"))
                }
            }
        }
    }

    @Test(
        "a commit whose outcome is missing stays uncertain when its repetition is fenced",
        arguments: [Fault.disconnectAfterwards, .refuse(.notCoordinator), .refuse(.coordinatorNotAvailable)],
        [ErrorCode.producerFenced, .invalidProducerEpoch, .invalidTxnState])
    func lostCommit(fault: Fault, code: ErrorCode) async throws {
        let error = try await commit([fault, .refuse(code)])
        guard case .transactionUncertain? = error else {
            Issue.record("\(String(describing: error))")
            return
        }
    }

    @Test("a commit of which every attempt was refused is not uncertain")
    func refusedCommit() async throws {
        let error = try await commit([.refuse(.concurrentTransactions), .refuse(.producerFenced)])
        #expect(error?.mayBeWritten == false)
    }
}

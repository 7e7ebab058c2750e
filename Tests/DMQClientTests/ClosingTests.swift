import Base
import DMQClient
import KafkaProtocol
import RecordFormat
import Testing

@Suite("Closing a client")
struct ClosingTests {
    @Test("a call that pauses between two attempts fails", arguments: [APIKey.listOffsets, .deleteTopics])
    func duringPause(_ refused: APIKey) async throws {
        let arrivals = Watched(0)
        let broker = try FakeBroker(topics: ["t": 1]) { api, _ in
            guard api == refused else { return nil }
            arrivals.update { $0 += 1 }
            return api == .listOffsets ? .refuse(.notLeaderOrFollower) : .disconnect
        }
        defer { broker.stop() }
        var configuration = ClientConfiguration(bootstrapServers: [broker.address])
        (configuration.backoffMilliseconds, configuration.longestBackoffMilliseconds) = (2_000, 2_000)
        let client = try Client(configuration)
        let outcome = Locked<String?>(nil)
        // Not a child task, because the test must end even if the call never does.
        Task {
            do {
                let partition = TopicPartition(topic: "t", partition: 0)
                let result: Any =
                    if refused == .listOffsets { try await client.offsets([partition], .latest) } else {
                        try await Admin(client).deleteTopics(["t"])
                    }
                outcome.withLock { [text = "\(result)"] in $0 = text }
            } catch {
                outcome.withLock { $0 = "\(error)" }
            }
        }
        await arrivals.wait { $0 > 0 }
        try await Task.sleep(for: .milliseconds(200))
        await client.close()
        for _ in 0..<3_000 where outcome.withLock({ $0 }) == nil {
            try await Task.sleep(for: .milliseconds(10))
        }
        #expect(outcome.withLock { $0 } == "\(ClientError.closed)")
    }
}

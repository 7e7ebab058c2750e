import KafkaProtocol
import Testing

@testable import DMQClient

@Suite("Renewal of SASL sessions")
struct SessionRenewalTests {
    @Test("a session that ends while JoinGroup waits is renewed after the response, on the same connection")
    func behindJoinGroup() async throws {
        let broker = try FakeBroker(topics: ["t": 1]) { api, _ in
            api == .joinGroup ? .delay(milliseconds: 200) : nil
        }
        defer { broker.stop() }
        broker.state.withLock { $0.sessionMilliseconds = 50 }
        var configuration = ClientConfiguration(bootstrapServers: [broker.address])
        configuration.login = SaslLogin(.plain, user: "alice", password: "secret")
        let client = try Client(configuration)
        let member = GroupMember(client, GroupConsumerConfiguration(groupID: "g", topics: ["t"]))
        #expect(try await member.join(topics: ["t"]).count == 1)
        await member.leave()
        await client.close()
        let (counts, pipelined) = broker.state.withLock { ($0.counts, $0.pipelinedHandshakes) }
        #expect(pipelined == 0)
        // Each connection begins with ApiVersions; the first JoinGroup only gets a member ID.
        #expect(counts[.saslHandshake, default: 0] > counts[.apiVersions, default: 0])
        #expect(counts[.joinGroup] == 2)
    }
}

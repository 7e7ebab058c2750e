import KafkaProtocol
import Security
import SystemIO
import Testing

@Suite struct ScrubAccessTests {
    @Test("Starting a scrub needs Alter, and giving up records also needs Delete on their topic")
    func permissions() throws {
        let node = try TestNode(TestNode.authorizer())
        let client = try node.client()
        func codes(with operation: AccessOperation, on pattern: AccessControlEntry.Pattern) throws
            -> [ErrorCode]
        {
            node.allow([AccessControlEntry(.anonymous, from: HostPattern("*"), operation, on: pattern)])
            let (start, giveUp) = (ScrubOperation.start.rawValue, ScrubOperation.giveUp.rawValue)
            return try [
                ScrubRequest(includesPeers: true), ScrubRequest(operation: start),
                ScrubRequest(operation: start, includesPeers: true),
                ScrubRequest(operation: giveUp, topic: "absent"),
            ].map { try client.ask($0, version: 0).errorCode }
        }
        let cluster = AccessControlEntry.Pattern(.cluster, ResourceType.clusterName)
        let denied = ErrorCode.clusterAuthorizationFailed
        #expect(try codes(with: .describe, on: cluster) == [.none, denied, denied, denied])
        #expect(try codes(with: .clusterAction, on: cluster) == [.none, .none, denied, denied])
        #expect(try codes(with: .alter, on: cluster) == [.none, .none, .none, .topicAuthorizationFailed])
        #expect(try codes(with: .delete, on: .init(.topic, "absent")).last == .unknownTopicOrPartition)
    }
}

import KafkaProtocol
import Testing

@testable import Coordinators

@Suite struct GroupTypeTests {
    private func failure(_ request: GroupRequest, _ node: GroupNode) -> (code: ErrorCode, text: String?)? {
        switch node.ask(request).value {
        case .describeConsumer(let group): (group.errorCode, group.errorMessage)
        case .describeShare(let group): (group.errorCode, group.errorMessage)
        case .describeStreams(let group): (group.errorCode, group.errorMessage)
        default: nil
        }
    }

    @Test("a description tells a group of another type from a missing one")
    func otherType() throws {
        let node = try GroupNode.forStreams()
        StreamsThread("a", node).beat()
        let join = ShareGroupHeartbeatRequest(groupID: "q", memberID: "a", subscribedTopicNames: ["in"])
        node.ask(.shareHeartbeat(join, GroupRequest.caller(1)))
        #expect(failure(.describeConsumer(group: "q"), node)?.text == "Group q is not a consumer group.")
        #expect(failure(.describeShare(group: "group"), node)?.text == "Group group is not a share group.")
        #expect(failure(.describeShare(group: "x"), node)?.text == "Group x not found.")
    }

    @Test("an empty ID is invalid in the description of each newer type")
    func emptyID() throws {
        let node = try GroupNode()
        let requests: [GroupRequest] = [
            .describeConsumer(group: ""), .describeShare(group: ""), .describeStreams(group: ""),
        ]
        for request in requests { #expect(failure(request, node)?.code == .invalidGroupID) }
    }

    @Test("a member without a pattern is described with an empty one")
    func noPattern() throws {
        let node = try GroupNode()
        node.ask(.enter("a"))
        #expect(node.machine.describeConsumerGroup("group").members.map(\.subscribedTopicRegex) == [""])
    }
}

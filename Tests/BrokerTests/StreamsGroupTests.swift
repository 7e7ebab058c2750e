import KafkaProtocol
import Security
import SimulationKit
import Testing

@testable import Broker
@testable import BrokerCore

extension StreamsGroupHeartbeatRequest {
    /// The first heartbeat of an application that reads the topic `events`.
    static func joining(_ group: String, changelogs: [TopicDescription] = []) -> Self {
        let part = Subtopology(subtopologyID: "0", sourceTopics: ["events"], stateChangelogTopics: changelogs)
        return Self(
            groupID: group, memberID: "member", rebalanceTimeoutMilliseconds: 60_000,
            topology: .init(subtopologies: [part]), processID: "process")
    }
}

/// Streams groups (KIP-1071) over real sockets.
struct StreamsGroupTests {
    private static let prompt: [(key: String, value: String)] = [
        ("group.streams.initial.rebalance.delay.ms", "0"), ("group.streams.assignment.interval.ms", "0"),
    ]

    /// Joins again and again, until the response is an error or the expected one.
    private func join(
        _ client: BrokerClient, changelog: StreamsGroupHeartbeatRequest.TopicDescription = .init(name: "log"),
        until isExpected: (String) -> Bool = { _ in true }
    ) throws -> StreamsGroupHeartbeatResponse {
        try client.metadata(["events"])
        _ = try client.ask(FindCoordinatorRequest(coordinatorKeys: ["app"]), version: 4)
        while true {
            let answer = try client.ask(
                StreamsGroupHeartbeatRequest.joining("app", changelogs: [changelog]), version: 0)
            if [.coordinatorLoadInProgress, .notCoordinator].contains(answer.errorCode) { continue }
            if answer.errorCode != .none || isExpected(answer.status?.first?.statusDetail ?? "") {
                return answer
            }
        }
    }

    @Test("Internal topics are created with the member's permissions")
    func permissions() throws {
        let directory = try TemporaryDirectory()
        let node = try TestNode(Self.prompt + TestNode.authorizer(), in: directory)
        let client = try node.client()
        node.allow([
            .init(.everyone, .read, on: .init(.group, "app")),
            .init(.everyone, nil, on: .init(.topic, "events")),
        ])
        #expect(try join(client).errorCode == .topicAuthorizationFailed)
        node.allow([.init(.everyone, .describe, on: .init(.topic, "log"))])
        #expect(try join(client).status?.first?.statusDetail.contains("cannot be created") == true)
        node.allow([.init(.everyone, .create, on: .init(.topic, "log"))])
        #expect(try join(client, until: \.isEmpty).activeTasks?.count == 1)
        node.stop()
    }

    @Test("Members and administrators learn why an internal topic cannot be created")
    func failedCreation() throws {
        let directory = try TemporaryDirectory()
        let node = try TestNode(Self.prompt, in: directory)
        let client = try node.client()
        for name in ["__consumer_offsets", "a b", ""] {
            #expect(try join(client, changelog: .init(name: name)).errorCode == .streamsInvalidTopology)
        }
        _ = try join(
            client, changelog: .init(name: "log", topicConfigs: [.init(key: "retention.ms", value: "x")])
        ) {
            $0.isEmpty || $0.contains("cannot be created")
        }
        let group = try client.ask(StreamsGroupDescribeRequest(groupIDs: ["app"]), version: 0).groups[0]
        #expect(group.groupState == "NotReady" && group.errorMessage?.contains("retention.ms") == true)
        node.stop()
    }

    @Test(
        "Streams groups need the feature and the protocol",
        arguments: ["classic,consumer,streams", "classic,share"])
    func switches(protocols: String) throws {
        let directory = try TemporaryDirectory()
        let node = try TestNode(
            [
                ("dmq.new.cluster.features", "kafka-4.0"),
                ("group.coordinator.rebalance.protocols", protocols), ("group.min.session.timeout.ms", "0"),
                ("group.consumer.migration.policy", "DISABLED"),
            ], in: directory)
        let client = try node.client()
        #expect(try join(client).errorCode == .unsupportedVersion)
        _ = try client.ask(
            UpdateFeaturesRequest(featureUpdates: [.init(feature: "streams.version", maxVersionLevel: 1)]),
            version: 1)
        #expect(try join(client).errorCode == (protocols.hasSuffix("streams") ? .none : .unsupportedVersion))
        node.stop()
    }
}

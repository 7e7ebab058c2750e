import ClusterMetadata
import KafkaProtocol
import RaftController
import RecordFormat
import Security
import SimulationKit
import SystemIO
import Testing

@testable import Broker
@testable import BrokerCore

extension TestNode {
    /// The settings of a node with access control lists.
    static func authorizer(superUsers: String = "User:admin") -> [(key: String, value: String)] {
        [
            ("authorizer.class.name", "org.apache.kafka.metadata.authorizer.StandardAuthorizer"),
            ("super.users", superUsers),
        ]
    }

    /// Creates access control entries, as a super user would.
    func allow(_ entries: [AccessControlEntry]) {
        let caller = Caller(host: .ipv4Loopback, clientID: "test")
        let command = CreateAccessControlEntries(entries.map { $0.record(id: .zero) })
        let (node, lane) = (node, node.lanes.first)
        let isDone = BlockingCall.wait { done in
            lane.perform { lane in
                node.controller.submit(command, for: caller, on: lane.core.lane) { answer in
                    done((try? answer.result.get())?.allSatisfy { $0 == nil } ?? false)
                }
            }
        }
        #expect(isDone)
    }

    /// A client whose host has this address.
    func client(from host: HostAddress) throws -> BrokerClient {
        let own = SocketAddress(.ipv4Loopback, port: port)
        return BrokerClient(
            try node.connect(listener: "PLAINTEXT", local: own, peer: SocketAddress(host, port: 1)))
    }
}

@Suite struct AccessTests {
    private static let allowedHost = HostAddress(ipv4: 0x0A00_0001)
    private static let deniedHost = HostAddress(ipv4: 0x0A00_0002)
    private static let strangeHost = HostAddress(ipv4: 0x0A00_0003)

    /// A host that may do everything, one that is denied what everyone on a host like it may do, and one
    /// without any entry.
    private static let entries: [AccessControlEntry] = {
        let patterns: [AccessControlEntry.Pattern] = [
            .init(.topic, "*"), .init(.group, "*"), .init(.transactionalID, "*"),
            .init(.cluster, ResourceType.clusterName),
        ]
        return patterns.flatMap { pattern in
            [
                AccessControlEntry(.everyone, from: HostPattern("\(allowedHost)"), nil, on: pattern),
                AccessControlEntry(.everyone, from: HostPattern("\(deniedHost)"), nil, on: pattern),
                AccessControlEntry(
                    .anonymous, from: HostPattern("\(deniedHost)"), isDenial: true, nil, on: pattern),
            ]
        }
    }()

    /// Sends every request from the three hosts.
    private final class Asking: RequestVisitor {
        let node: TestNode
        var allowed: BrokerClient
        var denied: BrokerClient
        var strange: BrokerClient
        var answers: [APIKey: String] = [:]
        /// Authorization errors that the allowed host has seen.
        var refusals: [String] = []

        init(_ node: TestNode) throws {
            self.node = node
            allowed = try node.client(from: AccessTests.allowedHost)
            denied = try node.client(from: AccessTests.deniedHost)
            strange = try node.client(from: AccessTests.strangeHost)
        }

        func visit<Body: RequestMessage>(_ request: Body, version: Int16) throws {
            // Everyone may log in, and AuthenticationTests look at that.
            if [.saslHandshake, .saslAuthenticate].contains(Body.apiKey) { return }
            func ask(_ client: inout BrokerClient, from host: HostAddress) throws -> String {
                do {
                    return summary(try client.ask(request, version: version)) ?? ""
                } catch {
                    client = try node.client(from: host)
                    return "\(error)"
                }
            }
            let refused = try ask(&denied, from: AccessTests.deniedHost)
            let other = try ask(&strange, from: AccessTests.strangeHost)
            if deniedAnswers[Body.apiKey] != .some(nil) {
                #expect(other == refused, "\(Body.apiKey) v\(version)")
            }
            // The last one, of the newest version, counts.
            answers[Body.apiKey] = refused
            let answer = try ask(&allowed, from: AccessTests.allowedHost)
            if answer.contains(/rrorCode=(29|30|31|53|65)\b|connectionEnded/) {
                refusals.append("\(Body.apiKey) v\(version): \(answer)")
            }
        }
    }

    @Test("Every API answers callers without permission as Kafka does, and others as without an authorizer")
    func everyAPI() throws {
        let node = try TestNode(lanes: 2, TestNode.authorizer())
        node.allow(Self.entries)
        let client = try node.client(from: Self.allowedHost)
        let id = try client.metadata(["events"]).topics[0].topicID
        try client.produce("events", TestBatches.batch())
        let asking = try Asking(node)
        try SampleRequests(topicID: id).forEach(asking)
        #expect(asking.refusals == [])
        for api in APITable.served {
            let answer = asking.answers[api.key] ?? "none"
            guard let row = deniedAnswers[api.key] else {
                Issue.record("\(api.key) needs a row in DeniedAnswers.swift: \(answer)")
                continue
            }
            guard let expected = row else { continue }
            let shown = answer.replacing("\(id)", with: "ID").replacing(
                /^brokers.*(?= topics)/, with: "BROKERS")
            #expect(shown == expected, "\(api.key)")
        }
    }

    /// A node with one topic and group that the client may read, and one of each that it may not.
    private func sharedNode(_ more: [AccessControlEntry] = []) throws -> (TestNode, BrokerClient) {
        let node = try TestNode(TestNode.authorizer())
        node.allow(Self.entries)
        let owner = try node.client(from: Self.allowedHost)
        try owner.metadata(["events", "secrets"])
        node.allow(
            [
                AccessControlEntry(.anonymous, .read, on: .init(.topic, "ev", .prefixed)),
                AccessControlEntry(.anonymous, .read, on: .init(.group, "readers")),
            ] + more)
        return (node, try node.client(from: Self.strangeHost))
    }

    @Test("Lists and metadata have only the topics that the caller may describe, with its operations")
    func lists() throws {
        let (node, client) = try sharedNode()
        let all = try client.ask(
            MetadataRequest(
                topics: nil, allowAutoTopicCreation: false, includeClusterAuthorizedOperations: true,
                includeTopicAuthorizedOperations: true), version: 8)
        #expect(all.topics.map(\.name) == ["events"])
        #expect(all.topics[0].topicAuthorizedOperations == 1 << 3 | 1 << 8)
        #expect(all.clusterAuthorizedOperations == 0)
        // Whether a topic exists is not told, and none is created.
        let named = try client.metadata(["events", "secrets", "absent", "every"])
        #expect(
            named.topics.map(\.errorCode) == [
                .none, .topicAuthorizationFailed, .topicAuthorizationFailed, .topicAuthorizationFailed,
            ])
        #expect(named.topics[1].topicID == .none && named.topics[1].partitions.isEmpty)
        let owner = try node.client(from: Self.allowedHost)
        #expect(
            try owner.metadata(["every"], creating: false).topics[0].errorCode == .unknownTopicOrPartition)
        let described = try client.ask(
            DescribeTopicPartitionsRequest(
                topics: [.init(name: "secrets"), .init(name: "events")], responsePartitionLimit: 9),
            version: 0)
        #expect(described.topics.map(\.name) == ["events", "secrets"])
        #expect(described.topics.map(\.errorCode) == [.none, .topicAuthorizationFailed])
    }

    @Test("Of several topics in a request, each is checked on its own")
    func mixed() throws {
        let (node, client) = try sharedNode()
        let owner = try node.client(from: Self.allowedHost)
        try owner.produce("events", TestBatches.batch())
        try owner.produce("secrets", TestBatches.batch())
        #expect(try client.produce("events", TestBatches.batch()).errorCode == .topicAuthorizationFailed)
        var fetch = BrokerClient.fetch("events", [(0, 0)])
        fetch.topics += BrokerClient.fetch("secrets", [(0, 0)]).topics
        let found = try client.fetch(fetch)
        #expect(found.map(\.0.errorCode) == [.none, .topicAuthorizationFailed])
        #expect(!found[0].1.isEmpty && found[1].1.isEmpty)
        let offsets = ["events", "secrets"].map {
            OffsetCommitRequest.OffsetCommitRequestTopic(
                name: $0, partitions: [.init(committedOffset: Offset(1))])
        }
        _ = try client.ask(FindCoordinatorRequest(key: "readers"), version: 3)
        let beat = HeartbeatRequest(groupID: "readers", memberID: "m")
        while [.notCoordinator, .coordinatorLoadInProgress].contains(
            try client.ask(beat, version: 4).errorCode)
        {}
        let committed = try client.ask(OffsetCommitRequest(groupID: "readers", topics: offsets), version: 8)
        #expect(committed.topics.map { $0.partitions[0].errorCode } == [.none, .topicAuthorizationFailed])
        _ = try owner.ask(OffsetCommitRequest(groupID: "readers", topics: offsets), version: 8)
        let all = try client.ask(
            OffsetFetchRequest(groups: [.init(groupID: "readers", topics: nil)]), version: 8)
        #expect(all.groups[0].topics.map(\.name) == ["events"])
        let named = try client.ask(
            OffsetFetchRequest(
                groupID: "readers", topics: offsets.map { .init(name: $0.name, partitionIndexes: [0]) }),
            version: 7)
        #expect(named.topics.map { $0.partitions[0].errorCode } == [.none, .topicAuthorizationFailed])
    }

    @Test("Producers need permission for their transactional ID, and some topic to be idempotent")
    func producers() throws {
        let (node, client) = try sharedNode()
        func begin(_ id: String?) throws -> ErrorCode {
            try client.ask(InitProducerIDRequest(transactionalID: id), version: 4).errorCode
        }
        #expect(try begin(nil) == .clusterAuthorizationFailed)
        #expect(try begin("t") == .transactionalIDAuthorizationFailed)
        node.allow([AccessControlEntry(.anonymous, .write, on: .init(.topic, "events"))])
        #expect(try begin(nil) == .none)
        #expect(try client.produce("events", TestBatches.batch()).errorCode == .none)
        let batch = TestBatches.batch(producerID: 1, producerEpoch: 0, sequence: 0, isTransactional: true)
        var request = BrokerClient.produce("events", [(0, batch)])
        request.transactionalID = "t"
        let answer = try client.ask(request, version: 9)
        #expect(answer.responses[0].partitionResponses[0].errorCode == .transactionalIDAuthorizationFailed)
    }

    @Test("Entries are created, described and deleted by clients, and take effect at once")
    func administration() throws {
        let node = try TestNode(TestNode.authorizer())
        node.allow(Self.entries)
        let admin = try node.client(from: Self.allowedHost)
        let client = try node.client(from: Self.strangeHost)
        try admin.metadata(["events"])
        let new = CreateACLsRequest.ACLCreation(
            resourceType: 2, resourceName: "ev", resourcePatternType: 4, principal: "User:ANONYMOUS",
            host: "\(Self.strangeHost)", operation: 8, permissionType: 3)
        #expect(try client.metadata(["events"]).topics[0].errorCode == .topicAuthorizationFailed)
        #expect(
            try admin.ask(CreateACLsRequest(creations: [new]), version: 2).results.map(\.errorCode) == [.none]
        )
        #expect(try client.metadata(["events"]).topics[0].errorCode == .none)
        let match = DescribeACLsRequest(
            resourceTypeFilter: 2, resourceNameFilter: "events", patternTypeFilter: 2,
            principalFilter: "User:ANONYMOUS", hostFilter: nil, operation: 8, permissionType: 1)
        let found = try admin.ask(match, version: 2)
        #expect(found.resources.map(\.resourceName) == ["ev"] && found.resources[0].aCLs.count == 1)
        let filter = DeleteACLsRequest.DeleteACLsFilter(
            resourceTypeFilter: 2, resourceNameFilter: "ev", patternTypeFilter: 4, principalFilter: nil,
            hostFilter: nil, operation: 1, permissionType: 1)
        let gone = try admin.ask(DeleteACLsRequest(filters: [filter]), version: 2).filterResults
        #expect(gone.map(\.matchingACLs.count) == [1])
        #expect(try client.metadata(["events"]).topics[0].errorCode == .topicAuthorizationFailed)
        let audited = node.sink.lines(containing: "component=audit", "changed")
        #expect(audited.contains { $0.contains("created=") && $0.contains("host=10.0.0.1") })
        #expect(audited.contains { $0.contains("deleted=") })
    }

    @Test("A forwarded request has the permissions of its client, not those of the node that forwards it")
    func forwarded() throws {
        // The nodes of this cluster are super users, which forward requests of alice.
        let node = try TestNode(TestNode.authorizer(superUsers: "User:ANONYMOUS"))
        let forwarding = try node.client()
        func create(_ topic: String, for principal: Principal?) throws -> ErrorCode {
            var writer = MessageWriter()
            let request = CreateTopicsRequest(topics: [
                .init(name: topic, numPartitions: 1, replicationFactor: 1)
            ])
            try writer.writeRequest(request, version: 7, correlationID: 5, clientID: "app")
            let answer = try forwarding.ask(
                EnvelopeRequest(
                    requestData: Array(writer.bytes.dropFirst(MessageWriter.lengthPrefixByteCount)),
                    requestPrincipal: principal.map {
                        Caller(principal: $0, host: .ipv4Loopback, clientID: "").serializedPrincipal
                    } ?? [],
                    clientHostAddress: principal == nil ? [] : Self.allowedHost.bytes), version: 0)
            #expect(answer.errorCode == .none)
            let data = try #require(answer.responseData)
            let header = try ResponseHeader(parsing: data.span.bytes, apiKey: .createTopics, version: 7)
            let response = try CreateTopicsResponse(
                decoding: data.span.bytes, version: 7, from: header.bodyPosition)
            return try #require(response.topics.first).errorCode
        }
        let alice = Principal(name: "alice")
        #expect(try create("a", for: alice) == .topicAuthorizationFailed)
        node.allow([
            AccessControlEntry(
                alice, from: HostPattern("\(Self.allowedHost)"), .create, on: .init(.topic, "a"))
        ])
        #expect(try create("a", for: alice) == .none)
        #expect(try create("b", for: alice) == .topicAuthorizationFailed)
        #expect(try create("b", for: nil) == .none)
    }

    @Test(
        "While a node starts and knows no entries, requests of clients are sent back",
        arguments: [true, false])
    func starting(hasBegun: Bool) throws {
        let settings = TestNode.authorizer(superUsers: "User:ANONYMOUS")
        let fixture = try LaneFixture(settings + [("allow.everyone.if.no.acl.found", "true")])
        let client = try BrokerClient(port: try fixture.listen(hasBegun: hasBegun))
        var writer = MessageWriter()
        try writer.writeRequest(DeleteTopicsRequest(), version: 6, correlationID: 5, clientID: "app")
        let request = Array(writer.bytes.dropFirst(MessageWriter.lengthPrefixByteCount))
        for (principal, code) in [("alice", hasBegun ? .none : .notController), ("ANONYMOUS", .none)]
            as [(String, ErrorCode)]
        {
            try client.send(
                EnvelopeRequest(
                    requestData: request,
                    requestPrincipal: DefaultPrincipalData(type: "User", name: principal).serialized),
                version: 0)
            fixture.settle()
            #expect(try client.receive(EnvelopeRequest.self, version: 0).errorCode == code)
        }
    }

    @Test("Without an authorizer, entries are refused and nothing is checked")
    func withoutAuthorizer() throws {
        let node = try TestNode([("authorizer.class.name", "")])
        let client = try node.client()
        #expect(try client.ask(DescribeACLsRequest(), version: 2).errorCode == .securityDisabled)
        let created = try client.ask(CreateACLsRequest(creations: [.init()]), version: 2)
        #expect(created.results.map(\.errorCode) == [.securityDisabled])
        node.allow([AccessControlEntry(.everyone, isDenial: true, nil, on: .init(.topic, "*"))])
        #expect(try client.metadata(["events"]).topics[0].errorCode == .none)
    }

    @Test("Equal denials have one line in the audit log, and the next one their number")
    func audit() {
        let sink = RecordingLogSink()
        let log = AuditLog(sink.logger())
        let access = AuditLog.Access(
            principal: Principal(name: "alice"), host: .ipv4Loopback, operation: .write, type: .topic,
            name: "events")
        for second in 0..<5 as Range<UInt64> {
            log.noteDenial(
                access, request: "produce v9", now: second * 1_000_000_000 + AuditLog.windowNanoseconds)
        }
        #expect(sink.lines(containing: "access denied").count == 1)
        #expect(
            sink.lines(
                containing: "principal=User:alice host=127.0.0.1 operation=Write resource=Topic:events"
            )
            .count == 1)
        log.noteDenial(access, request: "produce v9", now: 3 * AuditLog.windowNanoseconds)
        #expect(sink.lines(containing: "access denied", "repetitions=4").count == 1)
    }
}

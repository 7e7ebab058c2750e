import KafkaProtocol
import Security
import Settings
import SimulationKit
import SystemIO
import Testing

@testable import Broker
@testable import BrokerCore

@Suite("Traffic by rack")
struct RackTrafficTests {
    @Test("The longest prefix gives the rack, and IPv4 and IPv6 stay apart")
    func table() throws {
        let text =
            "10.0.0.0/8=a, 10.0.16.0/20 = b,10.0.16.7=c,::/0=d,fd00:0:0:0:8000::/65=e,::ffff:11.0.0.0/104=f"
        let table = try #require(ClientRackTable(settingText: text))
        let expected: [(String, String?)] = [
            ("10.0.15.255", "a"), ("10.0.16.0", "b"), ("10.0.31.255", "b"), ("10.0.32.0", "a"),
            ("10.0.16.7", "c"), ("::ffff:10.0.16.7", "c"), ("fd00::1", "d"), ("fd00::8000:0:0:1", "e"),
            ("11.1.1.1", "f"), ("12.0.0.1", nil),
        ]
        for (address, rack) in expected {
            let host = try #require(HostAddress(address))
            #expect(table.rack(of: host) == rack, "\(address)")
        }
    }

    @Test("A refusal names the mistake in the table")
    func mistakes() {
        let long = (0...1_000).map { "fd00::\($0)=a" }.joined(separator: ",")
        let cases: [(String, String)] = [
            ("10.0.0.0/8", "lacks =RACK"), ("10.0.0.0/8=", "lacks =RACK"),
            ("a=10.0.0.0/8", "not an IP address"),
            ("=a", "not an IP address"), ("10.0.0.0/33=a", "0 to 32"), ("::/-1=a", "0 to 128"),
            ("::ffff:10.0.0.0/8=a", "96 to 128"), ("10.0.1.0/16=a", "10.0.0.0/16"), ("::1=a,", "empty"),
            ("::1=a ::2=b", "lacks a comma"), ("::1=a,::1/128=b", "twice"), (long, "at most 1000"),
        ]
        for (text, words) in cases {
            let error = #expect(throws: SettingError.self) {
                try BrokerSettings.clientRacks.descriptor.check(text)
            }
            #expect(error?.description.firstRange(of: words) != nil, "\(words)")
        }
    }

    @Test("Racks above the limit share a number")
    func numbers() {
        let numbers = RackNumbers()
        let given = (0...RackNumbers.limit).map { numbers.number(of: "r\($0)") }
        #expect(given.firstIndex(of: .others) == RackNumbers.limit)
        #expect(numbers.number(of: "r7") == given[7])
        #expect(numbers.names(own: "a")[given[7].index] == "r7")
    }

    @Test("Racks that only clients name share a row, and the latest are listed", arguments: [1, 2])
    func namedRacks(lanes: Int) throws {
        let node = try TestNode(lanes: lanes, [("broker.rack", "a")])
        let client = try node.client()
        try client.metadata(["events"])
        let size = Int64(TestBatches.batch().byteCount)
        try client.produce("events", TestBatches.batch())
        var fetch = BrokerClient.fetch("events", [(0, 0)])
        for number in 0..<50 {
            fetch.rackID = "r\(number)"
            _ = try client.fetch(fetch)
        }
        let near = try node.client()
        var greeting = APIVersionsRequest(clientSoftwareName: "test", clientSoftwareVersion: "1")
        greeting.unknownTaggedFields = [ClientRackField.make(text: "a")]
        _ = try near.ask(greeting, version: 3)
        try near.produce("events", TestBatches.batch())
        let answer = try client.ask(DescribeTrafficRequest(), version: 0)
        let expected: [DescribeTrafficResponse.RackBytes] = [
            .init(producedBytes: size), .init(rack: "a", producedBytes: size),
            .init(rack: "(other)", consumedBytes: 50 * size),
        ]
        #expect(answer.totals == expected)
        #expect(answer.topics.map(\.racks) == [expected])
        let latest: [String] = (42..<50).map { "r\($0)" }
        #expect(answer.unknownClients.compactMap(\.rack).sorted() == latest)
    }

    @Test("A topic that the caller may not describe is only in the totals")
    func hiddenTopics() throws {
        let node = try TestNode(TestNode.authorizer())
        let client = try node.client()
        func entry(_ operation: AccessOperation, _ type: ResourceType, _ name: String) -> AccessControlEntry {
            AccessControlEntry(.anonymous, from: .any, operation, on: .init(type, name))
        }
        node.allow([entry(.create, .topic, "*"), entry(.write, .topic, "*")])
        try client.metadata(["open", "secret"])
        for topic in ["open", "secret"] { try client.produce(topic, TestBatches.batch()) }
        let denial = AccessControlEntry(.anonymous, isDenial: true, .describe, on: .init(.topic, "secret"))
        node.allow([entry(.describe, .cluster, ResourceType.clusterName), denial])
        let answer = try client.ask(DescribeTrafficRequest(), version: 0)
        #expect(answer.topics.map(\.name) == ["open"])
        #expect(answer.totals.first?.producedBytes == Int64(2 * TestBatches.batch().byteCount))
    }
}

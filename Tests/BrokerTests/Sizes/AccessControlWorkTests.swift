import Base
import KafkaProtocol
import RecordFormat
import Testing

@testable import Broker
@testable import BrokerCore
@testable import ClusterMetadata

extension TestNode {
    static func authorizing(lanes: Int = 1) throws -> TestNode {
        let authorizer = "org.apache.kafka.metadata.authorizer.StandardAuthorizer"
        return try TestNode(
            lanes: lanes, [("authorizer.class.name", authorizer), ("super.users", "User:ANONYMOUS")])
    }
}

extension BrokerClient {
    func allowReading(_ topics: Range<Int>) throws {
        let request = CreateACLsRequest(
            creations: topics.map {
                .init(
                    resourceType: 2, resourceName: ManyTopics.name($0), resourcePatternType: 3,
                    principal: "User:reader", host: "*", operation: 3, permissionType: 3)
            })
        #expect(try ask(request, version: 2).results.allSatisfy { $0.errorCode == .none })
    }
}

@Suite struct AccessControlWorkTests {
    @Test("the filters of a deletion do not each scan all ACLs")
    func filters() {
        var image = AccessControlImage()
        for number in 0..<100 {
            image.set(
                AccessControlEntryRecord(
                    id: UniqueID(high: 1, low: UInt64(number)), resourceType: 2, resourceName: "t\(number)",
                    patternType: 4, principal: "User:\(number % 10)", host: "*", operation: 3,
                    permissionType: 3))
        }
        func filter(_ name: String?, _ principal: String?, pattern: Int8 = 1) -> AccessControlFilter {
            .init(
                resourceType: 1, resourceName: name, patternType: pattern, principal: principal, host: nil,
                operation: 1, permissionType: 1)
        }
        let filters = [
            filter("t7", "User:7"), filter("x", nil), filter("t77", "User:7", pattern: 2), filter(nil, nil),
        ]
        let scanned = filters.map(image.candidates(for: filters)).map { $0?.count ?? image.count }
        #expect(scanned == [1, 0, 10, 100])
        #expect(filters.map(image.matcher(for: filters)) == filters.map(image.matching))
    }

    @Test("many ACLs are listed off the lane")
    func manyEntries() throws {
        let node = try TestNode.authorizing()
        let client = try node.client()
        let listing = DescribeACLsRequest(
            resourceTypeFilter: 1, resourceNameFilter: nil, patternTypeFilter: 1, principalFilter: nil,
            hostFilter: nil, operation: 1, permissionType: 1)
        func work(entryCount: Int) throws -> Int {
            try client.allowReading(0..<entryCount)
            var listed = 0
            defer { #expect(listed == entryCount) }
            return try node.countLaneWork { listed = try client.ask(listing, version: 2).resources.count }
        }
        let (few, many) = (try work(entryCount: 50), try work(entryCount: 1_000))
        #expect(many < 2 * few)
    }
}

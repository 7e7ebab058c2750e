import KafkaProtocol

/// ACLs for a thousand users, each on a topic of its own. The bystander's requests are checked against them.
struct AccessControlLoad: ScaleLoad {
    let count: Int
    let settings = [
        "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer",
        "allow.everyone.if.no.acl.found=true",
    ]
    let command = ["acl", "list"]
    let route = "/api/v1/acls"

    // The codes of Kafka's protocol.
    private static let (any, topic, literal, read, allow): (Int8, Int8, Int8, Int8, Int8) = (1, 2, 3, 3, 3)

    private var requests: [[Int]] { Array(0..<count).chunks(of: 500) }

    func create(in cluster: TestedCluster) throws {
        for numbers in requests {
            let creations = numbers.map {
                CreateACLsRequest.ACLCreation(
                    resourceType: Self.topic, resourceName: "topic-\($0)", principal: "User:\($0 % 1000)",
                    host: "*", operation: Self.read, permissionType: Self.allow)
            }
            try cluster.demand(of: 0, CreateACLsRequest(creations: creations), version: 3)
        }
    }

    func isComplete(in cluster: TestedCluster) throws -> Bool { try has(count, in: cluster) }

    private func has(_ expected: Int, in cluster: TestedCluster) throws -> Bool {
        let request = DescribeACLsRequest(
            resourceTypeFilter: Self.any, resourceNameFilter: nil, patternTypeFilter: Self.any,
            principalFilter: nil, hostFilter: nil, operation: Self.any, permissionType: Self.any)
        return try cluster.demandOfAll(request, version: 3).allSatisfy { $0.resources.count == expected }
    }

    func delete(in cluster: TestedCluster) throws {
        for numbers in requests {
            let filters = numbers.map {
                DeleteACLsRequest.DeleteACLsFilter(
                    resourceTypeFilter: Self.topic, resourceNameFilter: "topic-\($0)",
                    patternTypeFilter: Self.literal, principalFilter: nil, hostFilter: nil,
                    operation: Self.any, permissionType: Self.any)
            }
            try cluster.demand(of: 0, DeleteACLsRequest(filters: filters), version: 3)
        }
        try cluster.wait(for: "the deletion of the ACLs") { try has(0, in: cluster) }
    }
}

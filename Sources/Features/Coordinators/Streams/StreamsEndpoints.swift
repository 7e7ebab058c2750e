internal import Base
internal import KafkaProtocol
internal import Queues

/// The partitions that each endpoint of an application serves, for interactive queries.
struct StreamsEndpoints {
    typealias Response = StreamsGroupHeartbeatResponse

    /// The sum of the hashes of all members that have an endpoint.
    private var digest: UInt64 = 0
    private var lastRows: (epoch: Int32, rows: [Response.EndpointToPartitions])?

    mutating func replace(_ old: StreamsMember?, with new: StreamsMember?) {
        digest &+= Self.change(old, new)
    }

    /// The table's epoch after a member has changed; 0 without endpoints. It is a hash of the content,
    /// because no record has it: a counter would repeat its values under the next coordinator.
    func epoch(replacing old: StreamsMember?, with new: StreamsMember, _ plan: TopologyPlan) -> Int32 {
        let sum = digest &+ Self.change(old, new)
        return sum == 0 ? 0 : Int32((sum &+ UInt64(bitPattern: plan.topicsHash)) % UInt64(Int32.max)) + 1
    }

    private static func change(_ old: StreamsMember?, _ new: StreamsMember?) -> UInt64 {
        old == new ? 0 : hash(new) &- hash(old)
    }

    private static func hash(_ member: StreamsMember?) -> UInt64 {
        guard let member, let endpoint = member.metadata.userEndpoint else { return 0 }
        var text = ""
        for role in [TaskCopy.Role.active, .standby] {
            let lists: [Response.TaskIDs] = member.current.assigned.lists(role)
            for list in lists {
                text += "\(list.subtopologyID):\(list.partitions.map { String($0) }.joined(separator: ","));"
            }
            text += "@\(endpoint.port):\(endpoint.host);"
        }
        return stableHash(Array(text.utf8))
    }

    /// The threads of a process share one row, because the Java client keeps only an endpoint's last row.
    mutating func rows(epoch: Int32, _ plan: TopologyPlan, members: () -> [StreamsMember]) -> [Response
        .EndpointToPartitions]
    {
        if let lastRows, lastRows.epoch == epoch { return lastRows.rows }
        var served: NameDictionary<(endpoint: Response.Endpoint, tasks: TaskSet)> = [:]
        for member in members() {
            guard let own = member.metadata.userEndpoint else { continue }
            let endpoint = Response.Endpoint(host: own.host, port: own.port)
            served["\(own.host):\(own.port)", default: (endpoint, [])].tasks.formUnion(
                member.current.assigned)
        }
        let inputs = NameDictionary(plan.topology.parts.map { ($0.subtopologyID, $0.inputs) }) { $1 }
        func partitions(_ list: Response.TaskIDs) -> [Response.TopicPartition] {
            (inputs[list.subtopologyID] ?? []).compactMap { name in
                // An input may have fewer partitions than its subtopology has tasks.
                let count = plan.partitionCounts[name] ?? 0
                let numbers = Array(list.partitions.prefix { $0 < count })
                return numbers.isEmpty ? nil : Response.TopicPartition(topic: name, partitions: numbers)
            }
        }
        let rows = served.sorted { $0.key < $1.key }.map { _, row in
            Response.EndpointToPartitions(
                userEndpoint: row.endpoint, activePartitions: row.tasks.lists(.active).flatMap(partitions),
                standbyPartitions: row.tasks.lists(.standby).flatMap(partitions))
        }
        lastRows = (epoch, rows)
        return rows
    }
}

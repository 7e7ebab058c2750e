import KafkaProtocol
import RecordFormat

/// Groups without members, each with 40 committed offsets.
struct OffsetLoad: ScaleLoad {
    let groupCount: Int
    let command = ["group", "list"]
    let route = "/api/v1/lag"

    private static let offsetCount: Int32 = 40

    private func name(_ number: Int) -> String { "group-\(number)" }

    func create(in cluster: TestedCluster) throws {
        try cluster.makeTopic("events", partitionCount: Int(Self.offsetCount))
        let topic = OffsetCommitRequest.OffsetCommitRequestTopic(
            name: "events",
            partitions: (0..<Self.offsetCount).map { .init(partitionIndex: $0, committedOffset: .zero) })
        try cluster.sendToCoordinators(in: .consumerOffsets, groupCount, version: 8, key: name) {
            OffsetCommitRequest(groupID: name($0), topics: [topic])
        }
    }

    func isComplete(in cluster: TestedCluster) throws -> Bool {
        let lists = try cluster.demandOfAll(ListGroupsRequest(), version: 5)
        guard lists.reduce(0, { $0 + $1.groups.count }) == groupCount else { return false }
        let last = name(groupCount - 1)
        let offsets = try cluster.demand(
            of: try cluster.coordinators(in: .consumerOffsets)(last),
            OffsetFetchRequest(groupID: last, topics: nil), version: 7)
        return offsets.topics.first?.partitions.count == Int(Self.offsetCount)
    }

    func delete(in cluster: TestedCluster) throws {
        try cluster.sendToCoordinators(in: .consumerOffsets, groupCount / 2, version: 2, key: name) {
            DeleteGroupsRequest(groupsNames: [name($0)])
        }
        // The other half loses its offsets with the topic.
        let request = DeleteTopicsRequest(topicNames: ["events"], timeoutMilliseconds: 60_000)
        try cluster.demand(of: 0, request, version: 5)
        var logged: [DescribeLogDirsResponse.DescribeLogDirsTopic] = []
        try cluster.wait(for: "the last tombstones") {
            let results = try cluster.demand(of: 0, DescribeLogDirsRequest(topics: nil), version: 4).results
            let sizes = results.flatMap(\.topics).filter { $0.name == InternalTopic.consumerOffsets.name }
            return exchange(&logged, with: sizes) == sizes
        }
    }
}

/// One group of the consumer protocol, with a partition and a connection for each member.
final class MemberLoad: ScaleLoad {
    let command = ["group", "describe", ConsumerCrowd.group]
    let route = "/api/v1/lag/\(ConsumerCrowd.group)"
    private let count: Int
    private var crowd: ConsumerCrowd?

    init(count: Int) { self.count = count }

    func create(in cluster: TestedCluster) throws {
        try cluster.makeTopic(partitionCount: count)
        crowd = try ConsumerCrowd(port: cluster.port(of: try victim(in: cluster)), memberCount: count)
        try crowd?.join()
        try crowd?.commit()
    }

    func isComplete(in cluster: TestedCluster) throws -> Bool {
        let request = ConsumerGroupDescribeRequest(groupIDs: [ConsumerCrowd.group])
        let members = try cluster.demand(of: try victim(in: cluster), request, version: 1).groups[0].members
        guard cluster.children.count == cluster.count else { return members.count == count }
        // Their sessions have to outlast the run.
        try sendHeartbeats(members.map { ($0.memberID, $0.memberEpoch) }, in: cluster)
        return members.count == count
    }

    func delete(in cluster: TestedCluster) throws {
        try sendHeartbeats(crowd?.memberIDs.map { ($0, -1) } ?? [], in: cluster)
    }

    func victim(in cluster: TestedCluster) throws -> Int {
        try cluster.coordinators(in: .consumerOffsets)(ConsumerCrowd.group)
    }

    private func sendHeartbeats(_ members: [(id: String, epoch: Int32)], in cluster: TestedCluster) throws {
        let key: (Int) -> String = { _ in ConsumerCrowd.group }
        try cluster.sendToCoordinators(in: .consumerOffsets, members.count, version: 1, key: key) {
            ConsumerGroupHeartbeatRequest(
                groupID: ConsumerCrowd.group, memberID: members[$0].id, memberEpoch: members[$0].epoch)
        }
    }
}

/// Transactional IDs that were initialized and never used again, as Flink leaves them.
struct TransactionalIDLoad: ScaleLoad {
    let count: Int
    let command = ["transactions", "list"]
    let route = "/api/v1/transactions"
    /// All nodes have to agree on the expiry. They look for expired IDs only once an hour, until `delete`.
    let settings = ["transactional.id.expiration.ms=1"]

    private func name(_ number: Int) -> String { "job-checkpoint-\(number)" }

    func create(in cluster: TestedCluster) throws {
        try cluster.sendToCoordinators(in: .transactionState, count, version: 4, key: name) {
            InitProducerIDRequest(transactionalID: name($0), transactionTimeoutMilliseconds: 60_000)
        }
    }

    func isComplete(in cluster: TestedCluster) throws -> Bool { try listedCount(in: cluster) == count }

    private func listedCount(in cluster: TestedCluster) throws -> Int {
        // This fails while a coordinator loads, and costs much less than the whole list.
        _ = try cluster.demandOfAll(ListTransactionsRequest(stateFilters: ["Ongoing"]), version: 0)
        let lists = try cluster.demandOfAll(ListTransactionsRequest(), version: 0)
        return lists.reduce(0) { $0 + $1.transactionStates.count }
    }

    /// No request deletes transactional IDs, so the nodes restart with settings that let them expire.
    func delete(in cluster: TestedCluster) throws {
        let nodes = Array(0..<cluster.count)
        let active = try cluster.activeController()
        for node in nodes where node != active {
            try cluster.stop(node)
            try cluster.start(
                [node], settings: ["transaction.remove.expired.transaction.cleanup.interval.ms=1000"])
            try cluster.restoreLeaders(of: InternalTopic.transactionState.name)
        }
        // The active controller keeps its third, because its restart would add an election.
        try cluster.wait(for: "their expiry") {
            try nodes.allSatisfy {
                try $0 == active
                    || cluster.demand(of: $0, ListTransactionsRequest(), version: 0).transactionStates.isEmpty
            }
        }
    }
}

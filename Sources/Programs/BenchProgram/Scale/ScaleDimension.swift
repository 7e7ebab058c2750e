/// Something of which a large installation has many.
enum ScaleDimension: String, CaseIterable {
    case partitions, segments, topics, groups, members, acls, connections
    case transactionalIDs = "transactional-ids"
    case producerIDs = "producer-ids"

    /// The larger of its two sizes.
    var size: Int {
        switch self {
        case .partitions, .groups: 50_000
        case .segments: 200_000
        case .topics: 20_000
        case .members: 2_000
        case .acls: 100_000
        case .connections: 15_000
        case .transactionalIDs, .producerIDs: 2_000_000
        }
    }

    func load(size: Int) -> any ScaleLoad {
        switch self {
        case .partitions: LogLoad(partitionCount: size, perTopic: 5_000)
        case .topics: LogLoad(partitionCount: size, perTopic: 1)
        case .segments:
            LogLoad(partitionCount: max(size / 4, 1), perTopic: 5_000, batchCount: 4, batches: .segments)
        case .producerIDs:
            LogLoad(partitionCount: 100, perTopic: 100, batchCount: max(size / 100, 1), batches: .producers)
        case .groups: OffsetLoad(groupCount: size)
        case .members: MemberLoad(count: size)
        case .transactionalIDs: TransactionalIDLoad(count: size)
        case .acls: AccessControlLoad(count: size)
        case .connections: ConnectionLoad(count: size)
        }
    }
}

/// Fills a cluster along one dimension, checks it, and empties it.
protocol ScaleLoad {
    /// For the nodes, beyond their defaults.
    var settings: [String] { get }
    /// The arguments of `dmq` that list what was created.
    var command: [String] { get }
    /// The route from which the console lists it.
    var route: String { get }

    func create(in cluster: TestedCluster) throws
    /// Lists what was created, and returns whether the running nodes serve all of it.
    func isComplete(in cluster: TestedCluster) throws -> Bool
    func delete(in cluster: TestedCluster) throws
    /// The node whose loss costs most.
    func victim(in cluster: TestedCluster) throws -> Int
}

extension ScaleLoad {
    var settings: [String] { [] }

    func victim(in cluster: TestedCluster) throws -> Int { try cluster.activeController() }
}

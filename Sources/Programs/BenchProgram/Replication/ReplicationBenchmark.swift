import Base

/// Three nodes that replicate everything, beside a single node of the same build with the same producers.
/// Every record is synced before it is acknowledged, on each replica.
class ReplicationBenchmark: BrokerBenchmark {
    static let nodeCount = 3

    var baselineName: String { "one node" }

    override init(_ options: BrokerOptions, _ directory: WorkDirectory, targets: [Target]) {
        var options = options
        options.durability = .synced
        super.init(options, directory, targets: targets)
    }

    var settings: [(name: String, value: String)] {
        [("nodes", "\(Self.nodeCount)"), ("acks", "all")] + options.settingsText
    }
}

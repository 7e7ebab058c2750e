// One node that starts, and then has nothing to do.
extension Benchmark {
    static func start(_ options: BrokerOptions) -> Benchmark {
        Benchmark(
            title: "broker, start and idle", settings: options.shown(.usual, .idle),
            metrics: [.start, .memory, .coreShare]
        ) {
            Sides(options.nodes(), beside: options.nodes(.ceiling)) { plan in
                let node = try plan.start()
                if node.speaksDMQ { try node.makeTopic(partitionCount: options.partitionCount) }
                var sample = node.measuredIdle(for: options.durationNanoseconds)
                sample[.start] = node.startMilliseconds
                return sample
            }
        }
    }

    /// Many stored partitions beside few, after an end in order and after a kill.
    static func restart(_ options: BrokerOptions) -> Benchmark {
        Benchmark(
            title: "broker, start and idle with \(options.storedPartitionCount) partitions",
            baselineName: "\(options.partitionCount)",
            settings: options.shown(.idle),
            metrics: [.creation, .stop, .start, .startAfterKill, .memory, .descriptors, .coreShare]
        ) {
            let many = try StoredNode(options, partitionCount: options.storedPartitionCount)
            let few = try StoredNode(options, partitionCount: options.partitionCount)
            return Sides(many, beside: few) { try $0.measure() }
        }
    }
}

extension Metric {
    /// From SIGTERM to the end of the server that has written all that is stored.
    fileprivate static let stop = Metric("end in order", "ms")
    fileprivate static let startAfterKill = Metric("start after SIGKILL", "ms")
    /// Files, connections and the like that a server has open.
    fileprivate static let descriptors = Metric("descriptors", "")
}

/// A node with partitions, which runs only while it is measured.
private struct StoredNode {
    /// One request may make twice as many.
    private static let topicPartitionCount = 5_000

    private let node: TestedCluster
    private let options: BrokerOptions
    private var creationMilliseconds = 0.0
    private var stopMilliseconds = 0.0

    init(_ options: BrokerOptions, partitionCount: Int) throws {
        let node = try options.nodes().start()
        self.node = node
        self.options = options
        creationMilliseconds = try milliseconds {
            for first in stride(from: 0, to: partitionCount, by: Self.topicPartitionCount) {
                try node.makeTopic(
                    "from-\(first)", partitionCount: min(Self.topicPartitionCount, partitionCount - first))
            }
        }
        stopMilliseconds = try milliseconds { try node.stop(0) }
    }

    func measure() throws -> Sample {
        try node.start([0])
        var sample = node.measuredIdle(for: options.durationNanoseconds)
        (sample[.creation], sample[.stop]) = (creationMilliseconds, stopMilliseconds)
        sample[.start] = node.startMilliseconds
        sample[.descriptors] = Double(node.children[0].descriptorCount)
        node.kill(0)
        try node.start([0])
        sample[.startAfterKill] = node.startMilliseconds
        try node.stop(0)
        return sample
    }
}

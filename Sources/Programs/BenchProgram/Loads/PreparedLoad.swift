import Base
import CBaseline
import SystemIO

/// Connections in C with a prepared request for each partition of a topic. They cost next to nothing, and
/// the server in C understands them.
final class PreparedLoad {
    let cluster: TestedCluster
    let options: BrokerOptions
    private let recordsPerBatch: Int
    private let batches: [[UInt8]]
    /// Each has the partitions whose number modulo the connections is its own.
    private var connections: [OpaquePointer?] = []

    /// So many requests in flight fill a topic as fast as the disk allows.
    private static let fillingInFlight = 64
    /// Further partitions get the same batches again.
    private static let distinctBatchLimit = 256

    /// Starts nodes and makes the topic.
    /// - Parameter recordsPerBatch: nil for full batches.
    convenience init(
        _ plan: ClusterPlan, _ options: BrokerOptions, connectionCount: Int = 1, recordsPerBatch: Int? = nil
    ) throws {
        let cluster = try plan.start()
        let options = options.with(\.partitionCount, max(options.partitionCount, connectionCount))
        if cluster.speaksDMQ { try cluster.makeTopic(partitionCount: options.partitionCount) }
        try self.init(
            on: cluster, options, connectionCount: connectionCount, recordsPerBatch: recordsPerBatch)
    }

    /// For a topic that exists.
    init(
        on cluster: TestedCluster, _ options: BrokerOptions, connectionCount: Int = 1,
        recordsPerBatch: Int? = nil
    ) throws {
        (self.cluster, self.options) = (cluster, options)
        self.recordsPerBatch = recordsPerBatch ?? options.recordsPerBatch
        batches = try ProducerTraffic(
            valueByteCount: options.recordByteCount, recordsPerBatch: self.recordsPerBatch,
            count: min(options.partitionCount, Self.distinctBatchLimit)
        ).batches
        try connect(connectionCount)
    }

    deinit { disconnect() }

    /// A node whose topic has the bytes of one run.
    static func filled(_ options: BrokerOptions, _ program: ClusterPlan.Program = .dmq) throws -> PreparedLoad
    {
        let load = try PreparedLoad(options.nodes(program), options)
        try load.fill(options.batchCount)
        return load
    }

    /// What is read is counted in batches of this size.
    private var batchByteCount: UInt64 { UInt64(batches[0].count) }

    private func connect(_ count: Int) throws {
        if cluster.speaksDMQ { try cluster.awaitOpenLogs(partitionCount: options.partitionCount) }
        for number in 0..<count {
            let port = cluster.port(of: number % cluster.count)
            connections.append(dmq_load_connect(port))
            if connections[number] == nil {
                throw BenchmarkError.systemCall("cannot connect to port \(port)")
            }
        }
        for partition in 0..<options.partitionCount {
            let batch = batches[partition % batches.count]
            guard batch.count == batchByteCount,
                dmq_load_add_to(connections[partition % count], UInt32(partition), batch, batch.count) == 0
            else { throw BenchmarkError.wrongResult("no request for a batch of \(batch.count) bytes") }
        }
    }

    private func disconnect() {
        for connection in exchange(&connections, with: []) { dmq_load_close(connection) }
    }

    /// Stops a single node in order, and starts it again with its files.
    func restart() throws {
        disconnect()
        try cluster.stop(0)
        try cluster.start([0])
        try connect(1)
    }

    func openSegments() throws -> [any File] {
        try cluster.segmentPaths().map { try cluster.directory.fileSystem.open($0, .read) }
    }

    // MARK: Producing

    func fill(_ batchCount: Int) throws { _ = try produce(batchCount, inFlight: Self.fillingInFlight) }

    /// Warms up, and measures the batches of one run.
    func produceRun() throws -> Sample {
        _ = try produce(options.warmUpBatchCount, inFlight: options.inFlight)
        return try produce(options.batchCount, inFlight: options.inFlight)
    }

    /// Sends so many requests, with a thread for each connection, and waits for their responses.
    /// - Parameter interval: nanoseconds between two requests of a connection; 0 for no limit.
    func produce(_ count: Int, inFlight: Int, interval: UInt64 = 0) throws -> Sample {
        // Each thread uses only its own connection.
        nonisolated(unsafe) let connections = connections
        let outcomes = Locked<[Result<[UInt64], BenchmarkError>]>([])
        let sample = cluster.measured { _ in
            WorkerThreads.forEach(connections.count, threads: connections.count, name: "produce") { number in
                let (connection, share) = (connections[number], (count + number) / connections.count)
                var latencies = [UInt64](repeating: 0, count: share)
                let outcome: Result<[UInt64], BenchmarkError> =
                    dmq_load_produce(connection, UInt64(share), Int32(inFlight), interval, &latencies) == 0
                    ? .success(latencies) : .failure(Self.failure("produce", dmq_load_error(connection)))
                outcomes.withLock { $0.append(outcome) }
            }
        }
        return counted(sample, batchCount: count, try outcomes.withLock { $0 }.flatMap { try $0.get() })
    }

    // MARK: Fetching

    /// Reads the batches of one run from the beginning of all partitions, or as many as `deadline` allows.
    /// - Returns: the bytes of the batches.
    func fetch(until deadline: UInt64 = .max) throws -> UInt64 { try fetch(deadline, nil).byteCount }

    /// Measures `fetch`. An operation is a response.
    func fetchRun() throws -> Sample {
        var latencies = [UInt64](repeating: 0, count: options.batchCount)
        var answerCount = 0
        let sample = try cluster.measured { _ in answerCount = Int(try fetch(.max, &latencies).answerCount) }
        return counted(sample, batchCount: options.batchCount, Array(latencies.prefix(answerCount)))
    }

    private func fetch(_ deadline: UInt64, _ latencies: UnsafeMutablePointer<UInt64>?) throws
        -> dmq_fetch_outcome
    {
        var plan = dmq_fetch_plan(
            byteCount: UInt64(options.batchCount / options.partitionCount) * batchByteCount,
            maximumByteCount: UInt32(options.fetchByteCount), inFlight: Int32(options.inFlight),
            batchByteCount: batchByteCount, batchRecordCount: UInt64(recordsPerBatch), deadline: deadline)
        var outcome = dmq_fetch_outcome()
        guard dmq_load_fetch(connections[0], &plan, latencies, &outcome) == 0 else {
            throw Self.failure("fetch", dmq_load_error(connections[0]))
        }
        return outcome
    }

    /// Adds what was moved, and an operation for each latency.
    private func counted(_ sample: Sample, batchCount: Int, _ latencies: [UInt64]) -> Sample {
        var sample = sample
        sample.operationCount = UInt64(latencies.count)
        sample.recordCount = UInt64(batchCount * recordsPerBatch)
        sample.byteCount = sample.recordCount * UInt64(options.recordByteCount)
        for latency in latencies { sample.operationLatency.record(latency) }
        return sample
    }

    private static func failure(_ what: String, _ errorCode: Int32) -> BenchmarkError {
        .systemCall("\(what) failed with error code \(errorCode)")
    }
}

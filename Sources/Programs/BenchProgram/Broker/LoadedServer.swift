import CBaseline
import LogStorage
import RecordFormat
import SystemIO

/// A server with nothing stored yet, and a connection to it with a request prepared for each partition of a
/// topic.
final class LoadedServer {
    private(set) var server: TestedServer
    /// Nil only after a failed restart.
    private(set) var load: OpaquePointer?
    let recordsPerBatch: Int
    let batchByteCount: Int
    /// Of the server's files.
    let path: String
    private let kind: TestedServerKind
    private let options: BrokerOptions
    private let traffic: ProducerTraffic
    private let directory: WorkDirectory

    static let topic = "benchmark"

    /// - Parameter recordsPerBatch: of each request.
    init(
        _ kind: TestedServerKind, _ options: BrokerOptions, _ directory: WorkDirectory, recordsPerBatch: Int
    ) throws {
        self.kind = kind
        self.options = options
        self.directory = directory
        self.recordsPerBatch = recordsPerBatch
        path = try directory.makeDirectory(kind == .dmq ? "dmq" : "ceiling")
        server = try TestedServer(kind, options, in: path)
        if kind == .dmq { try server.makeTopic(Self.topic, partitionCount: options.partitionCount) }
        traffic = try ProducerTraffic(
            valueByteCount: options.recordByteCount, recordsPerBatch: recordsPerBatch, codec: .none,
            count: options.partitionCount, now: Timestamp(SystemClock().wallClockMilliseconds()))
        batchByteCount = traffic.batches[0].count
        try connect()
    }

    private func connect() throws {
        load = dmq_load_connect(server.port)
        guard load != nil else { throw BenchmarkError.broker("cannot connect to port \(server.port)") }
        for batch in traffic.batches {
            // What is read is counted in batches of this size.
            guard batch.count == batchByteCount,
                batch.withUnsafeBytes({ dmq_load_add(load, $0.baseAddress, $0.count) }) == 0
            else { throw BenchmarkError.wrongResult("no request for a batch of \(batch.count) bytes") }
        }
    }

    /// Stops the server in order, and starts it again with its files.
    func restart() throws {
        dmq_load_close(load)
        load = nil
        try server.stop()
        server = try TestedServer(kind, options, in: path)
        try connect()
    }

    deinit {
        dmq_load_close(load)
        server.kill()
        // What the kernel has not written yet, it need not.
        try? directory.remove(path)
    }

    /// Sends `count` produce requests, at full speed or at an interval, and waits for the responses.
    /// - Parameter latencies: receives each request's latency in nanoseconds; pass it empty to record none.
    func produce(_ count: Int, inFlight: Int, interval: UInt64 = 0, latencies: inout [UInt64]) throws {
        let result = latencies.withUnsafeMutableBufferPointer { room in
            dmq_load_produce(
                load, UInt64(count), Int32(inFlight), interval, room.isEmpty ? nil : room.baseAddress)
        }
        guard result == 0 else { throw failure("produce") }
    }

    func produce(_ count: Int, inFlight: Int) throws {
        var nothing: [UInt64] = []
        try produce(count, inFlight: inFlight, latencies: &nothing)
    }

    /// Reads the batches of one run from the beginning of all partitions, or as many as `deadline` allows.
    /// - Parameter latencies: receives each response's latency in nanoseconds; pass it empty to record none.
    func fetchAll(until deadline: UInt64 = .max, latencies: inout [UInt64]) throws -> dmq_fetch_outcome {
        var plan = dmq_fetch_plan(
            byteCount: UInt64(options.batchCount / options.partitionCount * batchByteCount),
            maximumByteCount: UInt32(options.fetchByteCount), inFlight: Int32(options.inFlight),
            batchByteCount: UInt64(batchByteCount), batchRecordCount: UInt64(recordsPerBatch),
            deadline: deadline)
        var outcome = dmq_fetch_outcome()
        let result = latencies.withUnsafeMutableBufferPointer { room in
            dmq_load_fetch(load, &plan, room.isEmpty ? nil : room.baseAddress, &outcome)
        }
        guard result == 0 else { throw failure("fetch") }
        return outcome
    }

    func openSegments() throws -> [any File] {
        let fileSystem = directory.fileSystem
        return try (0..<options.partitionCount).flatMap { partition in
            let log = "\(path)/\(LoadedServer.topic)-\(partition)"
            return try fileSystem.contents(ofDirectory: log)
                .filter { $0.name.hasSuffix(".\(LogFileKind.log.rawValue)") }
                .map { try fileSystem.open("\(log)/\($0.name)", .read) }
        }
    }

    func failure(_ what: String) -> BenchmarkError {
        .broker("\(what) failed: error code \(dmq_load_error(load)), \(String(cString: dmq_error_text()))")
    }
}

/// Both servers, kept over all runs of a benchmark.
final class LoadedPair {
    let dmq: LoadedServer
    let ceiling: LoadedServer

    init(_ options: BrokerOptions, _ directory: WorkDirectory, recordsPerBatch: Int) throws {
        dmq = try LoadedServer(.dmq, options, directory, recordsPerBatch: recordsPerBatch)
        ceiling = try LoadedServer(.ceiling, options, directory, recordsPerBatch: recordsPerBatch)
    }
}

internal import CommandLineKit
import LoadGenerator
import LogStorage
internal import TextFormats

/// The options of `dmq-bench broker`, read.
struct BrokerOptions: Equatable {
    /// Of a value.
    var recordByteCount = 1 << 10
    var batchByteCount = 64 << 10
    var partitionCount = 6
    var durability = AckDurability.pageCache
    /// Requests of a connection without an answer at once.
    var inFlight = 5
    /// Values of one run.
    var totalByteCount = 1 << 30
    var fetchByteCount = 1 << 20
    /// Records a second.
    var rate = 1000
    var duration = Duration.seconds(10)
    /// Before a run with dmq's client is measured.
    var warmUp = Duration.seconds(3)
    /// Of a server that starts again.
    var storedPartitionCount = 10_000
    /// Of a cluster.
    var replicatedPartitionCount = 2000
    /// Path of the program `dmq`.
    var server = ClusterPlan.neighbour
    /// Settings of the server, `key=value`.
    var settings: [String] = []
    /// Nil for all.
    var tieringPart: TieringPart?
    var keyed = KeyedOptions()
    var workload = WorkloadOptions()
    var smallBatches = SmallBatchOptions()
    var suite = SuiteOptions()

    init() {}

    /// Reads what the parser has checked.
    init(_ command: ParsedCommand) {
        suite = SuiteOptions(command)
        if suite.isSmoke { becomeSmall() }
        let reader = SizeReader(command)
        reader.byteCount("record-bytes", &recordByteCount)
        reader.byteCount("batch-bytes", &batchByteCount)
        reader.byteCount("total-bytes", &totalByteCount)
        reader.byteCount("fetch-bytes", &fetchByteCount)
        reader.integer("partitions", &partitionCount)
        reader.integer("in-flight", &inFlight)
        reader.integer("rate", &rate)
        reader.integer("stored-partitions", &storedPartitionCount)
        reader.integer("replicated-partitions", &replicatedPartitionCount)
        reader.duration("duration", &duration)
        // A shorter run ends before the journal's second lap and the kernel's write-back.
        if BrokerCommand.Action(command) == .keyed, !command.has("duration"), !suite.isSmoke {
            duration = .seconds(60)
        }
        reader.duration("warm-up", &warmUp)
        tieringPart = command.textIfGiven("part").flatMap { TieringPart(rawValue: $0) }
        keyed = KeyedOptions(command)
        workload = WorkloadOptions(command)
        smallBatches = SmallBatchOptions(command)
        durability = AckDurability(rawValue: command.text("durability")) ?? .pageCache
        if let path = command.textIfGiven("server") { server = path }
        settings = command.texts("set")
    }

    /// Sizes that take a second in all, enough to run every line of the benchmarks.
    private mutating func becomeSmall() {
        totalByteCount = 2 << 20
        duration = .milliseconds(100)
        warmUp = .milliseconds(50)
        storedPartitionCount = 20
        replicatedPartitionCount = 20
    }

    /// What is wrong with the options taken together; nil when nothing is.
    var fault: String? {
        if partitionCount > 256 {
            return
                "--partitions must be at most 256, except for workload, keyed, batch-cost and small-batches"
        }
        if batchByteCount < 256 || batchByteCount > 900_000 {
            return "--batch-bytes must be from 256 to 900000"
        }
        if recordByteCount < 1 || recordByteCount > batchByteCount - Self.overhead {
            return "--record-bytes must be from 1 to what --batch-bytes has room for"
        }
        if fetchByteCount < batchByteCount || fetchByteCount > 64 << 20 {
            return "--fetch-bytes must be from --batch-bytes to 64MiB"
        }
        if totalByteCount < batchByteCount * partitionCount {
            return "--total-bytes must be at least a batch for each partition"
        }
        return nil
    }

    /// The same for `workload`, `keyed` and `batch-cost`, whose batches the client makes.
    var keyedFault: String? {
        if !(1...900_000).contains(batchByteCount) { return "--batch-bytes must be from 1 to 900000" }
        if !(BenchmarkLoad.leastRecordByteCount...900_000).contains(recordByteCount) {
            return "--record-bytes must be from \(BenchmarkLoad.leastRecordByteCount) to 900000"
        }
        if duration < .milliseconds(10) || duration > .seconds(3600) {
            return "--duration must be from 10ms to 1h"
        }
        if let kafka = keyed.kafka {
            if keyed.disk == .model { return "--kafka contradicts --disk model" }
            if !kafka.isComplete { return "--kafka must be a folder with bin/kafka-server-start.sh" }
        }
        // Earlier releases would ignore the model, and run at the speed of memory.
        if keyed.disk == .model, keyed.baselineServer != nil {
            return "--baseline-server contradicts --disk model"
        }
        if keyed.fileSystem != nil, !keyed.wantsLimitedVolume {
            return "--file-system needs --disk cloud or parallel"
        }
        return keyed.pace == .unlimited && keyed.rate != nil ? "--rate contradicts --pace unlimited" : nil
    }

    /// Of a batch and of a record in it, at most.
    private static let overhead = 80

    /// Of a batch as large as it may be: a record has some ten bytes beside its value.
    var recordsPerBatch: Int { max(1, (batchByteCount - 61) / (recordByteCount + 10)) }

    /// Batches of one run, equally many for each partition.
    var batchCount: Int {
        let perPartition = totalByteCount / (recordsPerBatch * recordByteCount * partitionCount)
        return max(1, perPartition) * partitionCount
    }

    /// Before anything is measured: buffers are there, files are open.
    var warmUpBatchCount: Int { max(1, batchCount / 16 / partitionCount) * partitionCount }

    var durationNanoseconds: UInt64 { duration.nanoseconds }

    func with<Value>(_ option: WritableKeyPath<BrokerOptions, Value>, _ value: Value) -> BrokerOptions {
        var options = self
        options[keyPath: option] = value
        return options
    }

    /// Nodes with the program, the durability and the settings of these options.
    func nodes(_ program: ClusterPlan.Program = .dmq, count: Int = 1) -> ClusterPlan {
        ClusterPlan(
            program: program, nodeCount: count, server: server, durability: durability, settings: settings,
            directory: suite.directory)
    }

    // MARK: For the report

    enum Shown {
        case record, partitions, durability, set, batch, answer, inFlight, runBytes, runTime, idle
        case stored, storedBatch
        /// The first four.
        case usual
    }

    func shown(_ names: Shown...) -> [Setting] {
        names.flatMap { name -> [Setting] in
            switch name {
            case .record: [("record", recordByteCount.asBytes)]
            case .partitions: [("partitions", "\(partitionCount)")]
            case .durability: [("durability", durability.rawValue)]
            case .set: settings.map { ("set", $0) }
            case .batch: [("batch", batchByteCount.asBytes)]
            case .answer: [("answer", fetchByteCount.asBytes)]
            case .inFlight: [("in flight", "\(inFlight)")]
            case .runBytes: [("run", totalByteCount.asBytes)]
            case .runTime: [("run", DurationText.format(nanoseconds: durationNanoseconds))]
            case .idle: [("idle", DurationText.format(nanoseconds: durationNanoseconds))]
            case .stored: [("stored", totalByteCount.asBytes)]
            case .storedBatch: [("stored batch", batchByteCount.asBytes)]
            case .usual: shown(.record, .partitions, .durability, .set)
            }
        }
    }
}

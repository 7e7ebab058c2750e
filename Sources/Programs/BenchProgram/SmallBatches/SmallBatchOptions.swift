import CBaseline
internal import CommandLineKit

/// The load of `dmq-bench broker small-batches`, and what dmq is compared with.
struct SmallBatchOptions: Equatable {
    enum Side: String, CaseIterable {
        case bare = "c"
        case pageCache = "page-cache"
        case other, kafka

        /// The heading of its column.
        var name: String {
            switch self {
            case .bare: "C"
            case .pageCache: "page cache"
            case .other: "other"
            case .kafka: "Kafka"
            }
        }
    }

    var nodeCount = 3
    var partitionCount = 300
    var producerCount = 48
    var batchesPerRequest = 8
    /// The size of the value of a batch's only record.
    var recordByteCount = 300
    var isIdempotent = false
    /// Never empty. The first is the baseline.
    var sides = [Side.bare, .pageCache]

    /// A broker remembers this many batches of an idempotent producer.
    private static let idempotentInFlightLimit = 5
    /// An upper bound for the bytes that a request has for each batch, apart from the value.
    private static let batchOverhead = 100

    static let commandOptions = [
        CommandOption(
            "request-batches", .integer(1...1000), default: "8",
            summary: "small-batches: batches in a request, each for another partition"),
        CommandOption("idempotent", .flag, summary: "small-batches: producers have IDs and sequence numbers"),
        CommandOption(
            "beside", .choice(Side.allCases.map(\.rawValue)), repeats: true,
            summary: "small-batches: what to compare dmq with [c and page-cache]"),
        CommandOption(
            "ports", .text, placeholder: "PORT,...",
            summary: "bare-node: its own port, then those of its peers"),
    ]

    init() {}

    init(_ command: ParsedCommand) {
        if command.flag("smoke") { (partitionCount, producerCount, batchesPerRequest) = (12, 6, 2) }
        SizeReader(command).integer("request-batches", &batchesPerRequest)
        isIdempotent = command.flag("idempotent")
        // The defaults of these options are for the other benchmarks.
        if command.has("nodes") { nodeCount = command.integer("nodes") }
        if command.has("partitions") { partitionCount = command.integer("partitions") }
        if command.has("producers") { producerCount = command.integer("producers") }
        if command.has("record-bytes") { recordByteCount = Int(command.byteCount("record-bytes")) }
        var named = command.has("beside") ? command.texts("beside").compactMap(Side.init) : sides
        if command.has("baseline-server") { named.append(.other) }
        if command.has("kafka") { named.append(.kafka) }
        sides = named.reduce(into: []) { if !$0.contains($1) { $0.append($1) } }
    }

    /// Why this load cannot run with the other options; nil if it can.
    func fault(with options: BrokerOptions) -> String? {
        let requestCount = producerCount * options.inFlight
        if options.keyed.disk != .real { return "small-batches needs --disk real" }
        if let fault = options.keyedFault { return fault }
        if options.keyed.pace == .rate, options.keyed.rate == nil { return "--pace rate needs --rate" }
        if partitionCount < nodeCount * batchesPerRequest {
            return "--partitions must be at least --nodes times --request-batches"
        }
        if options.keyed.consumerCount > partitionCount { return "--consumers must be at most --partitions" }
        if isIdempotent, options.inFlight > Self.idempotentInFlightLimit {
            return "--in-flight must be at most \(Self.idempotentInFlightLimit) with --idempotent"
        }
        if requestCount > dmq_flight_request_limit
            || requestCount * batchesPerRequest * (recordByteCount + Self.batchOverhead)
                > dmq_flight_byte_limit
        {
            return
                "at most \(dmq_flight_request_limit) requests and \(dmq_flight_byte_limit >> 20) MiB can be "
                + "in flight: lower --producers, --in-flight, --request-batches or --record-bytes"
        }
        if sides.contains(.other), options.keyed.baselineServer == nil {
            return "--beside other needs --baseline-server"
        }
        return sides.contains(.kafka) && options.keyed.kafka == nil ? "--beside kafka needs --kafka" : nil
    }
}

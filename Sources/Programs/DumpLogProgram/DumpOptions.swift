internal import CommandLineKit
import RecordFormat
import SystemIO

/// What is shown, and from where on.
struct DumpOptions {
    /// Where reading begins.
    enum Start: Equatable {
        case beginning
        case offset(Offset)
        case timestamp(Timestamp)
    }

    private static let decoders: [(option: String, topic: InternalTopic)] = [
        ("cluster-metadata-decoder", .clusterMetadata), ("offsets-decoder", .consumerOffsets),
        ("transaction-log-decoder", .transactionState), ("share-group-state-decoder", .shareGroupState),
    ]

    var paths: [String] = []
    var printsRecords = false
    var keyFormat = ByteFormat.text
    var valueFormat = ByteFormat.text
    var verifies = false
    var writesJSON = false
    var start = Start.beginning
    /// Bytes of batches that are shown of each log file.
    var maximumByteCount = Int64.max
    /// Batches that are shown of each log file.
    var maximumBatchCount = Int.max
    var showsProgress = true
    var decodesInternalTopics = true
    /// Applies to files whose folders name no internal topic.
    var assumedTopic: InternalTopic?
    /// These four apply to the URLs of stores.
    var topic: String?
    var partition: Int32?
    var storeFile: String?
    var storeSettings: [String] = []

    init() {}

    /// Reads what the parser has checked; throws what is wrong with it as a sentence.
    init(_ command: ParsedCommand) throws(CommandLineError) {
        paths = command.arguments
        assumedTopic = Self.decoders.first { command.flag($0.option) }?.topic
        printsRecords = command.flag("print-data-log") || assumedTopic != nil
        verifies = command.flag("verify")
        writesJSON = command.flag("json")
        showsProgress = !command.flag("no-progress")
        decodesInternalTopics = !command.flag("raw")
        topic = command.textIfGiven("topic")
        partition = command.integerIfGiven("partition").map { Int32($0) }
        storeFile = command.textIfGiven("store-config")
        storeSettings = command.texts("store")
        let both = command.textIfGiven("format")
        keyFormat = Self.format(command.textIfGiven("key-format") ?? both)
        valueFormat = Self.format(command.textIfGiven("value-format") ?? both)
        if let bytes = command.byteCountIfGiven("max-bytes") { maximumByteCount = bytes }
        if let batches = command.integerIfGiven("max-batches") { maximumBatchCount = batches }
        if let offset = command.integerIfGiven("offset") { start = .offset(Offset(Int64(offset))) }
        if let time = command.timeIfGiven("from-time", now: SystemClock().wallClockMilliseconds()) {
            guard start == .beginning else {
                throw .badValue(
                    option: "--from-time", value: command.text("from-time"),
                    reason: "--offset says already where to begin")
            }
            start = .timestamp(Timestamp(time))
        }
        for name in ["offset", "from-time", "max-bytes", "max-batches"] where verifies && command.has(name) {
            throw .badValue(
                option: "--\(name)", value: command.text(name), reason: "--verify looks at whole files")
        }
    }

    private static func format(_ name: String?) -> ByteFormat {
        name.flatMap { ByteFormat(rawValue: $0) } ?? .text
    }
}

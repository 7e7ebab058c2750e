import Base
internal import CommandLineKit
import DMQClient
import RecordFormat
import SystemIO
internal import TextFormats

/// The load that the options of `dmq-bench produce|consume|end-to-end|mixed` describe.
struct TrafficOptions {
    static let leastRecordByteCount = Stamp.Size.short.rawValue
    /// With `--records`, the warm-up has at most this share of them.
    private static let warmUpDivisor = 10
    /// As with Kafka's tool.
    private static let defaultTransactionMilliseconds: Int64 = 3_000

    private(set) var setup: LoadSetup

    /// - Parameter countsWarmUp: whether `--records` includes the warm-up.
    init(_ kind: TrafficKind, _ command: ParsedCommand, countsWarmUp: Bool = false) throws {
        let (access, properties, profile) = try ClusterAccess.resolve(command)
        var workload = try Self.workload(kind, command)
        if countsWarmUp, kind.writes { try Self.includeWarmUp(&workload, command) }
        setup = LoadSetup(workload: workload, settings: ClientSettings(access: access))
        setup.unnamedProfile = profile
        (setup.settings.access.apiMilliseconds, setup.settings.access.requestMilliseconds) = (10_000, 10_000)
        setup.settings.producer.batchByteCount = Int(command.byteCount("batch"))
        // A record that is measured by itself is not held back for others.
        if kind == .endToEnd { setup.settings.producer.lingerMilliseconds = 0 }
        // The level of a property belongs to the codec of the option.
        let codec =
            command.has("codec")
            ? [GivenValue("compression.type", command.text("codec"), origin: "--codec")] : []
        setup.warnings = try setup.settings.set(properties + codec, readsQueue: false)
        takeProducerOptions(command)
        takeConsumerOptions(command)
        LoadSession.configure(&setup, command)
        setup.showsProgress = setup.showsProgress && StandardStream.error.isTerminal
        setup.warnings += TrafficCommand.idleOptions(kind, command)
    }

    private static func workload(_ kind: TrafficKind, _ command: ParsedCommand) throws -> Workload {
        var workload = Workload(name: kind.rawValue, namedTopic: command.text("topic"))
        workload.partitionCount = command.integer("partitions")
        workload.replicaCount = command.integerIfGiven("replicas").map { Int16($0) }
        let connections = command.integer("connections")
        workload.producersPerTopic = kind.writes ? command.integerIfGiven("producers") ?? connections : 0
        workload.consumersPerSubscription =
            kind.reads ? command.integerIfGiven("consumers") ?? connections : 0
        workload.namedGroup = kind == .consume ? command.textIfGiven("group") : nil
        workload.reading = workload.namedGroup == nil ? .assigned : .group
        workload.payload = try payload(kind, command)
        let keyCount = command.integer("keys")
        if keyCount > 0 {
            workload.keys = Workload.Keys(count: keyCount, byteCount: "\(keyCount - 1)".count, isRandom: true)
        }
        if kind.writes { workload.rate = command.integerIfGiven("rate") ?? (kind == .endToEnd ? 1000 : nil) }
        workload.recordLimit = command.integerIfGiven("records")
        workload.idleNanoseconds = .nanoseconds(milliseconds: Int64(command.integer("timeout")))
        workload.durationNanoseconds = command.duration("duration").nanoseconds
        workload.warmUpNanoseconds = command.duration("warm-up").nanoseconds
        if let count = command.integerIfGiven("warm-up-records") {
            workload.warmUpRecordLimit = count
            if !command.has("warm-up") { workload.warmUpNanoseconds = Duration.seconds(86_400).nanoseconds }
        } else if !command.has("warm-up") {
            workload.warmUpRecordLimit = workload.recordLimit.map { $0 / warmUpDivisor }
        }
        return workload
    }

    /// As with Kafka's tool, there is a warm-up only if one is asked for.
    private static func includeWarmUp(_ workload: inout Workload, _ command: ParsedCommand) throws {
        let total = command.integer("records")
        let count =
            command.integerIfGiven("warm-up-records") ?? (command.has("warm-up") ? total / warmUpDivisor : 0)
        guard count < total else { throw LoadError.input("--warmup-records must be less than --num-records") }
        (workload.countsWarmUp, workload.warmUpRecordLimit) = (true, count)
    }

    private static func payload(_ kind: TrafficKind, _ command: ParsedCommand) throws -> Payload {
        if let path = command.textIfGiven("payload-file") {
            let text = TextEncoding.utf8(try readInput(path, maximumByteCount: Payload.maximumByteCount))
            let delimiter = Array(command.textIfGiven("payload-delimiter")?.utf8 ?? "\\n".utf8)
            let isLines = delimiter == Array("\\n".utf8) || delimiter.isEmpty
            let values = text.split(separator: isLines ? [0x0A] : delimiter)
                .map { Array(isLines && $0.last == 0x0D ? $0.dropLast() : $0) }.filter { !$0.isEmpty }
            guard let shortest = values.map(\.count).min() else {
                throw LoadError.input("\(path) has no values")
            }
            if kind.reads, shortest < leastRecordByteCount {
                throw LoadError.input(
                    "\(path) has a value of \(shortest) bytes, and its time takes \(leastRecordByteCount)"
                )
            }
            return .listed(values, file: path)
        }
        let (text, byteCount) = (command.text("record-bytes"), Int(command.byteCount("record-bytes")))
        let least = kind == .produce ? 1 : leastRecordByteCount
        guard (least...Payload.maximumByteCount).contains(byteCount) else {
            throw CommandLineError.badValue(
                option: "--record-bytes", value: text,
                reason: "it must be from \(least) to 64 MiB"
                    + (least > 1 ? ", because a value holds its time" : ""))
        }
        guard let ratio = command.textIfGiven("compression-ratio") else {
            return .letters(byteCount: byteCount)
        }
        let share = 1 / (try GivenValue("the ratio", ratio, origin: "--compression-ratio").number(1...1000))
        return .padded(byteCount: byteCount, randomShare: share, poolCount: nil)
    }

    /// Options replace properties.
    private mutating func takeProducerOptions(_ command: ParsedCommand) {
        var producer = setup.settings.producer
        if command.has("level") { producer.compressionLevel = command.integer("level") }
        if command.has("acks") {
            producer.acknowledgement = ["0": .none, "1": .leader][command.text("acks")] ?? .all
        }
        if command.has("acks"), producer.acknowledgement != .all { producer.isIdempotent = false }
        if command.has("batch") { producer.batchByteCount = Int(min(command.byteCount("batch"), 1 << 30)) }
        if command.has("linger") {
            producer.lingerMilliseconds = command.duration("linger").wholeMilliseconds
        }
        if command.has("in-flight") { producer.inFlightPerBroker = command.integer("in-flight") }
        if command.flag("no-idempotence") { producer.isIdempotent = false }
        if command.has("buffer") { producer.bufferByteCount = Int(command.byteCount("buffer")) }
        producer.transactionalID = command.textIfGiven("transactional-id") ?? producer.transactionalID
        let milliseconds = command.integerIfGiven("transaction-duration-ms").map { Int64($0) }
        if setup.workload.writes, producer.transactionalID != nil || milliseconds != nil {
            setup.workload.transactionMilliseconds = milliseconds ?? Self.defaultTransactionMilliseconds
        }
        setup.settings.producer = producer
    }

    private mutating func takeConsumerOptions(_ command: ParsedCommand) {
        var fetching = setup.settings.group.fetching
        let size = { (name: String) in Int(min(command.byteCount(name), 1 << 30)) }
        if command.flag("no-checksums") { fetching.checksChecksums = false }
        if command.has("fetch-min") { fetching.minimumByteCount = size("fetch-min") }
        if command.has("fetch-size") { fetching.partitionByteCount = size("fetch-size") }
        if command.has("fetch-wait") {
            fetching.waitMilliseconds = command.duration("fetch-wait").wholeMilliseconds
        }
        fetching.prefetchByteCount = size("prefetch")
        setup.settings.group.fetching = fetching
    }
}

import Base
internal import CommandSupport
import SystemIO

/// Reads a workload in the format of the OpenMessaging Benchmark, with a few keys of our own.
struct WorkloadFile {
    private enum Key: String, CaseIterable {
        case name, topics, partitionsPerTopic, keyDistributor, messageSize, useRandomizedPayloads
        case randomBytesRatio, randomizedPayloadPoolSize, payloadFile, subscriptionsPerTopic
        case producersPerTopic, consumerPerSubscription, producerRate, consumerBacklogSizeGB
        case backlogDrainRatio, testDurationMinutes, warmupDurationMinutes
        // Ours.
        case keyCount, subscriptionType, transactionDurationMs, clientConfig, expectsTLS, producerRateRamp
    }

    private static let keys = Key.allCases.map(\.rawValue)
    /// The keys that forks of OpenMessaging have added, and that have no effect here.
    private static let foreignKeys = [
        // Redpanda and AutoMQ.
        "sampleRateMillis", "logIntervalMillis", "randomTopicNames", "partitionsPerTopicList",
        "producersPerTopicList", "producerRateList", "existingTopicList", "existingProduceTopicList",
        "existingConsumeTopicList", "subscriptionNames", "partitionWeights", "partitionStickyRecords",
        "warmupProducerRate", "warmupProducerRateSeparationMinutes", "backlogProducerRate",
        "drainProducerRate",
        // DataStax.
        "producerStartRate", "producerIncrementRate", "producerIncrementSeconds", "producerPermits",
        "producerPauseBeforeDrain", "producerPauseDuringDrain", "acceptableBacklog", "ensureTopicsAreReady",
        "messageRateReceivedForSubscription",
    ]

    /// As the keys of OpenMessaging.
    private static let (keyCount, keyByteCount) = (10_000, 10)
    private static let maximumClientCount = 1_000_000
    static let transactionMilliseconds = 1...50_000

    private let path: String
    private var values: [Key: GivenValue] = [:]
    private var clientProperties: [GivenValue] = []
    private var warnings: [String] = []

    /// - Parameters:
    ///   - name: a built-in workload, or else the path of a file.
    ///   - changes: replace the file's values.
    static func read(_ name: String, changes: [GivenValue] = []) throws -> Workload {
        let builtIn = BuiltInWorkload.all.first { $0.name == name }
        let bytes: [UInt8]
        do {
            bytes = try builtIn.map { Array($0.text.utf8) } ?? SmallFile.read(name)
        } catch let error as IOError {
            let names = BuiltInWorkload.all.map(\.name).joined(separator: ", ")
            throw LoadError.input("\(name): \(error.errno); the built-in workloads are \(names)")
        }
        return try WorkloadFile(YAMLMapping(bytes, path: name), changes: changes).workload()
    }

    init(_ mapping: YAMLMapping, changes: [GivenValue] = []) throws(LoadError) {
        path = mapping.path
        if let driver = mapping.entries.first(where: { $0.key == "driverClass" }) {
            throw .input("\(mapping.origin(driver.line)): this is a driver file; give it with --driver")
        }
        for entry in mapping.entries {
            guard let key = Key(rawValue: entry.key) else {
                warnings.append(
                    try mapping.key(of: entry).ignored(known: Self.keys, foreign: Self.foreignKeys))
                continue
            }
            values[key] = entry.value == nil ? nil : try mapping.given(entry)
            if entry.key == Key.clientConfig.rawValue { clientProperties = try mapping.properties(entry) }
        }
        for change in changes {
            guard let key = Key(rawValue: change.name) else { throw change.unknown(among: Self.keys) }
            values[key] = change.text.isEmpty ? nil : change
            if change.name == Key.clientConfig.rawValue {
                clientProperties = try change.properties { _ in change.origin }
            }
        }
    }

    func workload() throws(LoadError) -> Workload {
        var result = Workload(name: values[.name]?.text ?? path)
        result.topicCount = try integer(.topics, 1...10_000_000) ?? 1
        result.partitionCount = try integer(.partitionsPerTopic, 1...1_000_000) ?? 1
        result.producersPerTopic = try integer(.producersPerTopic, 1...Self.maximumClientCount) ?? 1
        result.subscriptionsPerTopic = try integer(.subscriptionsPerTopic, 0...10_000) ?? 1
        result.consumersPerSubscription = try integer(.consumerPerSubscription, 0...100_000) ?? 1
        result.reading =
            try values[.subscriptionType]?.choice([("consumer", .group), ("share", .queue)]) ?? .group
        result.keys = try keys()
        result.payload = try payload()
        (result.clientProperties, result.warnings) = (clientProperties, warnings)
        result.expectsTLS = try values[.expectsTLS]?.flag() ?? false
        if values[.producerRate]?.word != "unlimited" {
            result.rate = try integer(.producerRate, 0...1_000_000_000).flatMap { $0 == 0 ? nil : $0 }
            result.findsRate = result.rate == nil
        }
        if let ramp = values[.producerRateRamp] {
            guard result.rate != nil else { throw ramp.wrong("it needs a producerRate to begin with") }
            result.ramp = try ramp.ramp()
        }
        let transaction = try integer(.transactionDurationMs, Self.transactionMilliseconds)
        result.transactionMilliseconds = transaction.map { Int64($0) }
        result.backlogByteCount = Int((try values[.consumerBacklogSizeGB]?.number(0...1e6) ?? 0) * 0x1p30)
        result.drainRatio = try values[.backlogDrainRatio]?.number(0...1) ?? 1
        result.durationNanoseconds = try minutes(.testDurationMinutes) ?? result.durationNanoseconds
        result.warmUpNanoseconds = try minutes(.warmupDurationMinutes) ?? result.warmUpNanoseconds
        if let backlog = values[.consumerBacklogSizeGB], result.backlogByteCount > 0, !result.reads {
            throw backlog.wrong("the workload has no consumers")
        }
        return result
    }

    private func integer(_ key: Key, _ range: ClosedRange<Int>) throws(LoadError) -> Int? {
        try values[key]?.integer(range)
    }

    private func minutes(_ key: Key) throws(LoadError) -> UInt64? {
        try values[key]?.number(0...1e6).nanosecondsOfMinutes
    }

    private func keys() throws(LoadError) -> Workload.Keys? {
        let choices: [(String, (count: Int, isRandom: Bool)?)] = [
            ("NO_KEY", nil), ("KEY_ROUND_ROBIN", (Self.keyCount, false)),
            ("RANDOM_NANO", (Self.keyCount, true)),
            // Of Solace's fork.
            ("FIXED_KEY", (1, false)),
        ]
        guard let (usualCount, isRandom) = try values[.keyDistributor]?.choice(choices) ?? nil else {
            if let count = values[.keyCount] { throw count.wrong("keyDistributor is NO_KEY") }
            return nil
        }
        let count = try integer(.keyCount, 1...1_000_000_000) ?? usualCount
        return Workload.Keys(count: count, byteCount: Self.keyByteCount, isRandom: isRandom)
    }

    private func payload() throws(LoadError) -> Payload {
        guard let size = values[.messageSize] else { throw .input("\(path): messageSize is missing") }
        let byteCount = try size.integer(Stamp.Size.short.rawValue...Payload.maximumByteCount)
        if try values[.useRandomizedPayloads]?.flag() == true {
            let counts = 1...Payload.maximumPoolByteCount / byteCount
            return .padded(
                byteCount: byteCount, randomShare: try values[.randomBytesRatio]?.number(0...1) ?? 0,
                poolCount: try integer(.randomizedPayloadPoolSize, counts))
        }
        guard let file = values[.payloadFile] else { return .letters(byteCount: byteCount) }
        let bytes = try readPayload(file)
        guard bytes.count == byteCount else {
            throw file.wrong("that file has \(bytes.count) bytes, and messageSize is \(byteCount)")
        }
        return .listed([bytes], file: file.text)
    }

    /// OpenMessaging runs in the folder above its workloads, and their paths begin there.
    private func readPayload(_ file: GivenValue) throws(LoadError) -> [UInt8] {
        let folder = path.lastIndex(of: "/").map { String(path[...$0]) } ?? ""
        for prefix in file.text.hasPrefix("/") ? [""] : ["", folder, folder + "../"] {
            do {
                return try WholeFile.read(prefix + file.text, maximumByteCount: Payload.maximumByteCount)
            } catch {
                if error.errno != .noSuchFile { throw file.wrong("it cannot be read: \(error.errno)") }
            }
        }
        throw file.wrong("there is no such file in the current folder, beside the workload or above it")
    }
}

extension Double {
    fileprivate var nanosecondsOfMinutes: UInt64 { UInt64((self * 60e9).rounded()) }
}

/// A driver file of the OpenMessaging Benchmark for Kafka's protocol: the settings of topics and clients.
struct DriverFile {
    private enum Key: String, CaseIterable {
        case name, driverClass, replicationFactor, topicConfig, commonConfig, producerConfig, consumerConfig
        /// Deletes the topics of earlier runs. A run removes its own.
        case reset
        // Of the drivers for Kafka on Pulsar, and for JMS on Kafka.
        case producerType, consumerType, kafkaConfig, kafkaCommonConfigConfig, kafkaProducerConfig
        case kafkaConsumerConfig, delegateForAdminOperationsClassName
        // Of Aklivity, Redpanda and DataStax.
        case topicPrefix, requestsPerTransaction, useTransactions
    }

    private static let keys = Key.allCases.map(\.rawValue)
    /// Keys of forks that resemble ours, and have no effect.
    private static let foreignKeys = ["pulsarConfig", "resetToLatest", "maxConcurrentTransactions"]
    /// The number of records in a transaction, if `useTransactions` is true.
    private static let batchSizeKey = "batchSize"
    /// Without a rate, a number of records cannot be turned into a time.
    private static let usualTransactionMilliseconds = 100

    private(set) var replicaCount: Int16?
    private(set) var topicPrefix: String?
    private(set) var topicSettings: [GivenValue] = []
    /// Those of all clients, then those of producers and consumers.
    private(set) var properties: [GivenValue] = []
    private var transactionSize: (recordCount: Int, origin: String)?
    private var warnings: [String] = []

    init() {}

    init(_ mapping: YAMLMapping) throws(LoadError) {
        let driverClass = try mapping.given(Key.driverClass.rawValue)
        if let driverClass { try checkProtocol(of: driverClass, mapping) }
        var common: [GivenValue] = []
        for entry in mapping.entries {
            guard let key = Key(rawValue: entry.key) else {
                if entry.key == Self.batchSizeKey, try Self.usesTransactions(mapping) { continue }
                // With neither a class nor our keys, this is another kind of file, such as a workload.
                if driverClass == nil { throw mapping.key(of: entry).unknown(among: Self.keys) }
                warnings.append(
                    try mapping.key(of: entry).ignored(known: Self.keys, foreign: Self.foreignKeys))
                continue
            }
            if entry.value == nil { continue }
            let given = try mapping.given(entry)
            switch key {
            case .replicationFactor: replicaCount = Int16(try given.integer(1...1000))
            case .topicPrefix: topicPrefix = given.word.isEmpty ? nil : given.word
            case .topicConfig: topicSettings = try mapping.properties(entry)
            case .commonConfig, .kafkaConfig, .kafkaCommonConfigConfig:
                common += try mapping.properties(entry)
            case .producerConfig, .consumerConfig, .kafkaProducerConfig, .kafkaConsumerConfig:
                properties += try mapping.properties(entry)
            case .requestsPerTransaction: transactionSize = (try given.integer(1...1 << 30), given.origin)
            case .useTransactions:
                guard try given.flag() else { continue }
                let count = try mapping.given(Self.batchSizeKey)?.integer(0...1 << 30)
                transactionSize = (max(1, count ?? 1), given.origin)
            case .name, .driverClass, .reset, .producerType, .consumerType,
                .delegateForAdminOperationsClassName:
                break
            }
        }
        properties = common + properties
    }

    private static func usesTransactions(_ mapping: YAMLMapping) throws(LoadError) -> Bool {
        try mapping.given(Key.useTransactions.rawValue)?.flag() ?? false
    }

    private mutating func checkProtocol(of driverClass: GivenValue, _ mapping: YAMLMapping) throws(LoadError)
    {
        let name = driverClass.word
        if name.hasSuffix("KafkaBenchmarkDriver") || name.hasSuffix("RedpandaBenchmarkDriver") { return }
        if name.hasSuffix("KopBenchmarkDriver") {
            for key in [Key.producerType, .consumerType] {
                guard let type = try mapping.given(key.rawValue), type.word.lowercased() != "kafka" else {
                    continue
                }
                throw type.wrong("only clients of Kafka's protocol can be used")
            }
            return
        }
        let delegate = try mapping.given(Key.delegateForAdminOperationsClassName.rawValue)
        guard name.hasSuffix("JMSBenchmarkDriver"), delegate?.word.hasSuffix("KafkaBenchmarkDriver") == true
        else {
            throw driverClass.wrong(
                "only drivers for Kafka's protocol can be used, such as KafkaBenchmarkDriver")
        }
        warnings.append("\(driverClass.origin): the clients use Kafka's protocol directly, without JMS")
    }

    /// Adds the driver's transactions and warnings to a workload whose rate is final.
    func complete(_ workload: inout Workload) {
        workload.warnings += warnings
        guard let (recordCount, origin) = transactionSize else { return }
        // The generator ends a transaction after a time, and not after a number of records.
        let time = workload.rate.map {
            Double(recordCount) * Double(workload.producerCount) * 1000 / Double($0)
        }
        let range = WorkloadFile.transactionMilliseconds
        let fitting = time.map {
            Int(min(max($0.rounded(), Double(range.lowerBound)), Double(range.upperBound)))
        }
        let milliseconds =
            workload.transactionMilliseconds ?? Int64(fitting ?? Self.usualTransactionMilliseconds)
        workload.transactionMilliseconds = milliseconds
        workload.warnings.append(
            "\(origin): a transaction ends after \(milliseconds) ms, "
                + "and not after \(grouped(recordCount)) records"
        )
    }
}

import Base
internal import TextFormats

/// A driver file of the OpenMessaging Benchmark for Kafka: the settings of topics and clients.
struct DriverFile {
    private static let keys = [
        "name", "driverClass", "replicationFactor", "topicConfig", "commonConfig", "producerConfig",
        "consumerConfig", "reset",
    ]

    private(set) var replicaCount: Int16?
    private(set) var topicSettings: [GivenValue] = []
    /// Those of all clients, then those of producers and consumers.
    private(set) var properties: [GivenValue] = []

    init() {}

    init(_ mapping: YAMLMapping) throws(LoadError) {
        var common: [GivenValue] = []
        for entry in mapping.entries {
            let given = mapping.given(entry)
            guard Self.keys.contains(entry.key) else { throw given.unknown(among: Self.keys) }
            if entry.value == nil { continue }
            switch entry.key {
            case "driverClass" where !given.word.hasSuffix("KafkaBenchmarkDriver"):
                throw given.wrong("only the files of KafkaBenchmarkDriver can be used")
            case "replicationFactor": replicaCount = Int16(try given.integer(1...1000))
            case "topicConfig": topicSettings = try Self.properties(entry, mapping)
            case "commonConfig": common = try Self.properties(entry, mapping)
            case "producerConfig", "consumerConfig": properties += try Self.properties(entry, mapping)
            // Older files have `reset`, which deletes the topics of earlier runs. A run removes its own.
            default: break
            }
        }
        properties = common + properties
    }

    private static func properties(_ entry: YAMLMapping.Entry, _ mapping: YAMLMapping) throws(LoadError)
        -> [GivenValue]
    {
        let origin = { (line: Int) in mapping.origin(entry.valueLine + line - 1) }
        do {
            let parsed = try JavaProperties(parsing: Array((entry.value ?? "").utf8), allowsRepetition: true)
            let values = parsed.valuesAsUTF8
            return parsed.entries.map { GivenValue($0.key, values[$0.key] ?? "", origin: origin($0.line)) }
        } catch {
            throw .input("\(origin(error.line)): \(error.reason)")
        }
    }
}

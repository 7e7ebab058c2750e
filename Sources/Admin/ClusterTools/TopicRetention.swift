import Base
public import DMQClient
import RecordFormat
import SystemIO

/// The settings by which a topic loses records without an operator.
public struct TopicRetention: Sendable {
    private let values: [String: String]

    private static let policy = "cleanup.policy"
    private static let limits = ["retention.ms", "retention.bytes"]
    private static let compactionDelays = ["delete.retention.ms", "min.compaction.lag.ms"]
    public static let settingNames = [policy] + limits + compactionDelays
    /// Stands in for settings that are unknown: no record is removed.
    public static let unlimited = TopicRetention([
        policy: "delete", "retention.ms": "-1", "retention.bytes": "-1",
    ])

    /// - Parameter values: by the names of topic settings. Those of other subjects are ignored.
    public init(_ values: [String: String]) {
        self.values = values.filter { Self.settingNames.contains($0.key) }
    }

    /// The settings in force, also those that the topic has from its brokers.
    public init(of topic: String, _ client: Client) async throws {
        let settings = try await Admin(client).describeSettings(of: .topic(topic), names: Self.settingNames)
        let values = Dictionary(settings.map { ($0.name, $0.value) }) { first, _ in first }
        self.init(values.compactMapValues { $0 })
    }

    /// The same with a topic's own settings in place of these.
    public func overridden(by own: [String: String]) -> TopicRetention {
        TopicRetention(values.merging(own) { _, new in new })
    }

    var compacts: Bool { Self.policies(values[Self.policy]).contains("compact") }

    private static func policies(_ text: String?) -> Set<Substring> {
        Set((text ?? "").lowercased().split { !$0.isLetter })
    }

    /// The settings that a copy of the topic needs to keep as much.
    /// - Parameter defaults: the value that the copy has for a setting that it does not set.
    public func settingsNeeded(under defaults: (String) -> String?) -> [(name: String, value: String)] {
        let policies = Self.policies(values[Self.policy] ?? defaults(Self.policy))
        let relevant =
            (policies.contains("delete") ? Self.limits : [])
            + (policies.contains("compact") ? Self.compactionDelays : [])
        let names = relevant.filter { name in
            guard let other = defaults(name).flatMap({ Int64($0) }) else { return true }
            return other >= 0 && other < limit(name) ?? .max
        }
        let differs = policies != Self.policies(defaults(Self.policy))
        return ((differs ? [Self.policy] : []) + names).compactMap { name in values[name].map { (name, $0) } }
    }

    /// Nil if there is none.
    private func limit(_ name: String) -> Int64? {
        guard let text = values[name], let value = Int64(text), value >= 0 else { return nil }
        return value
    }

    /// - Parameter logByteCount: what is left of the log. Retention never takes it below `retention.bytes`.
    func mayHaveDeleted(_ batch: RecordBatchHeader?, logByteCount: () async throws -> Int64) async rethrows
        -> Bool
    {
        guard let batch, values["cleanup.policy"]?.contains("delete") == true else { return false }
        let age = CommandHost.current.clock.wallClockMilliseconds().subtractingSaturated(
            batch.maxTimestamp.rawValue)
        if age > limit("retention.ms") ?? .max { return true }
        guard let byteCount = limit("retention.bytes") else { return false }
        return try await logByteCount() >= byteCount
    }
}

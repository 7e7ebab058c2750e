internal import Base
internal import CommandSupport
internal import DMQClient
internal import RecordForm
internal import RecordFormat
internal import SchemaFormat
internal import SystemIO

/// Warns of records that do not suit their topic, once for each kind and before the record is written. The
/// cluster is asked only when a record gives a reason.
final class ProduceWarnings {
    private let topic: String
    private let client: Client
    private let start = SystemClock().wallClockMilliseconds()
    private var schemas: SchemaExpectation?
    private var retention: RetentionCheck?
    /// False once no further record can give that warning.
    private(set) var watchesSchemas = true
    private var watchesRetention = true

    /// A topic can be written while the registry is away.
    private static let registryMilliseconds: Int64 = 2000

    init(topic: String, _ client: Client) {
        self.topic = topic
        self.client = client
    }

    /// - Parameter place: nil if the input has no numbered lines.
    func checkSchemas(of record: Record, at place: InputPlace?) async {
        guard watchesSchemas, SchemaExpectation.lacksSchema(record) else { return }
        if schemas == nil {
            let answer = try? await Admin(client).within(milliseconds: Self.registryMilliseconds)
                .callRegistry(
                    "GET", SchemaExpectation.path, parameters: [SchemaExpectation.parameter(for: topic)])
            schemas = SchemaExpectation(topic: topic, subjects: answer?.json)
            watchesSchemas = schemas?.isEmpty == false
        }
        guard let (text, part, subject) = schemas?.warning(about: record) else { return }
        watchesSchemas = false
        warn("\(text); dmq produce --\(part == .key ? "key-" : "")schema \(subject) encodes JSON", at: place)
    }

    /// - Parameter target: of an export, whose records must not be lost; nil for other input.
    /// - Throws: `BadLine` if an existing topic would delete an exported record.
    func checkRetention(of time: Timestamp?, at place: InputPlace?, importingTo target: ImportTarget? = nil)
        async throws
    {
        guard watchesRetention, let time, RetentionCheck.isOld(time, now: start) else { return }
        if retention == nil {
            let entries = try? await Admin(client).describeSettings(
                of: .topic(topic), names: RetentionCheck.settingNames)
            retention = RetentionCheck(topic: topic) { name in entries?.first { $0.name == name }?.value }
            watchesRetention = retention?.keepsAll == false
        }
        guard let text = retention?.warning(about: time, now: start) else { return }
        watchesRetention = false
        if target?.isNew == true {
            try await Admin(client).alterSettings(of: .topic(topic), [("retention.ms", .set("-1"))])
            return Terminal.complain("note: topic \(topic) gets retention.ms=-1, to keep the old records")
        }
        let remedy =
            "to keep them, first run dmq config set --topic \(topic) retention.ms=-1, or "
            + "cleanup.policy=compact for a table"
        if target != nil, retention?.isKnown == true, let place {
            throw BadLine(place: place, reason: "\(text); \(remedy), or add --timestamp now")
        }
        warn("\(text); \(remedy)", at: place)
    }

    private func warn(_ text: String, at place: InputPlace?) {
        Terminal.complain("warning: \(place.map { "\($0)" } ?? "a record"): \(text)")
    }
}

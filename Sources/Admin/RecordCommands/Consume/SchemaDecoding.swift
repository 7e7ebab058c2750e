internal import AdminViews
import Base
internal import CommandSupport
import DMQClient
internal import RecordForm
import RecordFormat
internal import SchemaFormat
import SystemIO

/// Identifies the schemas of printed records, or decodes them too, and reports where that fails.
final class SchemaDecoding {
    private let admin: Admin
    private let decodes: Bool
    private let parts: [RecordPart]
    private let clock = SystemClock()
    private let catalog = SchemaCatalog()
    /// When failed look-ups are forgotten.
    private var retryTime: UInt64?
    private var missCounts: [RecordPart: NameDictionary<Int>] = [:]
    private var isRegistryDown = false
    private var hasWarned = false
    /// Whether a key or value could not be decoded.
    private(set) var hasFailed = false

    /// Binary keys may each seem to have another ID. An export gives up on the keys or the values of a topic
    /// after so many of them, and waits only briefly for the registry.
    private static let missLimit = 50
    private static let exportMilliseconds: Int64 = 5_000

    private var retryNanoseconds: UInt64 { decodes ? 2_000_000_000 : 60_000_000_000 }

    init(_ client: Client, decodes: Bool, parts: [RecordPart] = RecordPart.allCases) {
        admin = Admin(client)
        self.decodes = decodes
        self.parts = parts
    }

    /// The parts that name a schema; nil if the registry has to be asked first.
    func known(_ record: Record, in partition: TopicPartition) -> [DecodedPart]? {
        var found: [DecodedPart] = []
        for part in parts where add(part, of: record, topic: partition.topic, to: &found) != nil {
            return nil
        }
        report(found, record.offset, partition)
        return found
    }

    /// The parts that name a schema.
    func describe(_ record: Record, in partition: TopicPartition) async -> [DecodedPart] {
        var found: [DecodedPart] = []
        for part in parts {
            while let question = add(part, of: record, topic: partition.topic, to: &found) {
                await ask(question, for: part, topic: partition.topic)
            }
        }
        report(found, record.offset, partition)
        return found
    }

    /// - Returns: what has to be asked first.
    private func add(_ part: RecordPart, of record: Record, topic: String, to found: inout [DecodedPart])
        -> RegistryQuestion?
    {
        if let time = retryTime, clock.monotonicNanoseconds() >= time {
            catalog.forgetFailures()
            (retryTime, missCounts, isRegistryDown) = (nil, [:], false)
        }
        do throws(RecordFault) {
            if let one = try DecodedPart(
                part, of: record, topic: record.originalTopic ?? topic, decodes: decodes, catalog)
            {
                found.append(one)
            }
            return nil
        } catch {
            return isRegistryDown || missCounts[part]?[topic] == Self.missLimit ? nil : error.question
        }
    }

    private func ask(_ question: RegistryQuestion, for part: RecordPart, topic: String) async {
        let start = clock.monotonicNanoseconds()
        let admin = decodes ? admin : admin.within(milliseconds: Self.exportMilliseconds)
        guard let fault = await catalog.ask(question, admin) else { return }
        // The wait does not count, or the time-outs of two schemas would alternate for every record.
        retryTime = (retryTime ?? start + retryNanoseconds) + (clock.monotonicNanoseconds() - start)
        if decodes { return }
        missCounts[part, default: [:]][topic, default: 0] += 1
        isRegistryDown = fault.kind == .unavailable
        if fault.kind == .unknownSchema || exchange(&hasWarned, with: true) { return }
        Terminal.complain(
            "warning: schema IDs in \(topic) are printed without their schemas' GUIDs: \(fault)")
    }

    private func report(_ found: [DecodedPart], _ offset: Offset, _ partition: TopicPartition) {
        for one in found {
            guard case .failure(let fault) = one.content else { continue }
            hasFailed = true
            let place = "\(partition.topic)/\(partition.partition)@\(offset.rawValue)"
            Terminal.complain(
                "the \(one.part.rawValue) of \(place) cannot be decoded with schema \(one.id): \(fault)")
        }
    }
}

import Base
import DMQClient
import RecordFormat
internal import SchemaFormat
internal import Schemas
import SystemIO
internal import TextFormats

/// Decodes keys and values for `dmq consume --decode`, and reports those that it cannot decode.
final class SchemaDecoding {
    /// A key or value that names a schema.
    struct Outcome {
        let id: SchemaID
        let json: Result<String, SchemaError>

        /// The JSON for a terminal; nil after a failure.
        var shown: [UInt8]? { (try? json.get()).map { Array(escapingControls($0).utf8) } }
    }

    private let registry: RegistryCaller
    private let clock = SystemClock()
    private var decoder = RecordDecoder()
    /// Why schemas could not be fetched. They are forgotten at `retryTime`, because the registry may come
    /// back, and a schema or a permission may be added.
    private var absences: [SchemaID: SchemaError] = [:]
    private var retryTime: UInt64 = 0
    private(set) var hasFailed = false

    private static let retryNanoseconds: UInt64 = 2_000_000_000

    init(_ client: Client) { registry = RegistryCaller(client) }

    /// Nil if the part is null, or names no schema.
    func decode(_ part: RecordPart, of record: Record, in partition: TopicPartition) async -> Outcome? {
        guard let framed = FramedPayload(part, of: record) else { return nil }
        do throws(SchemaError) {
            if !decoder.knows(framed.id) { try await fetch(framed.id) }
            return Outcome(id: framed.id, json: .success(try decoder.json(of: framed)))
        } catch {
            hasFailed = true
            let place = "\(partition.topic)/\(partition.partition)@\(record.offset.rawValue)"
            Terminal.complain(
                "the \(part.rawValue) of \(place) cannot be decoded with schema \(framed.id): \(error)")
            return Outcome(id: framed.id, json: .failure(error))
        }
    }

    private func fetch(_ id: SchemaID) async throws(SchemaError) {
        if clock.monotonicNanoseconds() >= retryTime { absences = [:] }
        if let absence = absences[id] { throw absence }
        let start = clock.monotonicNanoseconds()
        do {
            let response = try await registry.call("GET", id.path, parameters: [FetchedSchema.parameter])
            decoder.learn(id, .success(try FetchedSchema(response)))
        } catch {
            if absences.isEmpty { retryTime = start + Self.retryNanoseconds }
            // The wait does not count, or the time-outs of two schemas would alternate for every record.
            retryTime += clock.monotonicNanoseconds() - start
            let absence = SchemaError.invalidSchema("\(error)")
            absences[id] = absence
            throw absence
        }
    }
}

extension JSONText {
    /// Writes a key or value as JSON if it was decoded, and otherwise as bytes.
    mutating func partFields(_ name: String, _ bytes: [UInt8]?, _ decoded: SchemaDecoding.Outcome?) {
        guard let decoded else { return bytesField(name, bytes) }
        switch decoded.json {
        case .success(let text): field(name, rawJSON: text)
        case .failure(let error):
            bytesField(name, bytes)
            field(name + "Error", error.description)
        }
        switch decoded.id {
        case .number(let number): field(name + "SchemaId", number)
        case .guid(let guid): field(name + "SchemaGuid", guid.description)
        }
    }
}

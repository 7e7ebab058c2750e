internal import AdminViews
internal import RecordForm
internal import RecordFormat
internal import SchemaFormat
internal import Schemas

/// Decodes the records of one request, within limits. A failure of the registry does not fail the request,
/// whose records are of use also as bytes.
final class CallDecoder {
    static let parameter = Parameter.query(
        "decode", .choice(["true", "false"]), standard: "false",
        "true: adds the JSON of keys and values that name a registered schema")

    /// Any binary data that begin with 0 or 1 seem to name a schema, so each record may need a look-up.
    private static let lookUpLimit = 100
    /// For fetched schemas and decoded text together.
    private static let byteLimit = 16 << 20
    private static let nanosecondLimit: UInt64 = 2_000_000_000

    private let call: Call
    private let topic: String
    private let registry: CallRegistry
    private var byteCount = 0
    private var nanoseconds: UInt64 = 0

    init(topic: String, _ call: Call) {
        self.call = call
        self.topic = topic
        registry = CallRegistry(call)
    }

    /// Nil unless the request asks for decoding.
    convenience init?(_ call: Call) {
        guard call.text(Self.parameter.name) == "true" else { return nil }
        self.init(topic: call.text("topic"), call)
    }

    /// The wait for a registry that has failed. If limits counted it, each page would end after one record.
    var futileNanoseconds: UInt64 { registry.futileNanoseconds }
    /// Why a schema that may exist could not be fetched.
    var problem: String? { registry.problem }

    /// Whether the request should decode no further record. It is asked between records, so that each
    /// request gets ahead.
    var isExhausted: Bool {
        registry.lookUpCount >= Self.lookUpLimit || byteCount + registry.byteCount >= Self.byteLimit
            || nanoseconds >= Self.nanosecondLimit + futileNanoseconds
    }

    private var now: UInt64 { call.server.timeSource.monotonicNanoseconds() }

    static func namesSchema(_ record: Record) -> Bool {
        RecordPart.allCases.contains { FramedPayload($0, of: record) != nil }
    }

    /// The parts that name a schema. They have errors once the decoder is exhausted.
    func decode(_ record: Record) -> [DecodedPart] {
        guard isExhausted else { return RecordPart.allCases.compactMap { decode($0, of: record) } }
        let fault = RecordFault("this request has decoded all that it may; use a lower limit")
        return RecordPart.allCases.compactMap { part in
            FramedPayload(part, of: record).map { DecodedPart(part: part, id: $0.id, failure: fault) }
        }
    }

    /// Nil if the part names no schema.
    func decode(_ part: RecordPart, of record: Record) -> DecodedPart? {
        let decoded = timed { () throws(RecordFault) in
            try DecodedPart(
                part, of: record, topic: record.originalTopic ?? topic, decodes: true, registry.catalog)
        }
        byteCount += decoded?.text?.count ?? 0
        return decoded
    }

    /// Nil if the schema has not been looked up.
    func knownSchema(_ id: SchemaID) -> Result<any ParsedSchema, SchemaError>? {
        registry.catalog.knownSchema(id)
    }

    /// Only the JSON, for a comparison; nil if there is none.
    func text(of framed: FramedPayload) -> [UInt8]? {
        let text = timed { () throws(RecordFault) in try DecodedPart.text(of: framed, registry.catalog) }
        byteCount += text?.count ?? 0
        return text
    }

    private func timed<Value>(_ body: () throws(RecordFault) -> Value?) -> Value? {
        let began = now
        defer { nanoseconds += now - began }
        return try? registry.answering(body)
    }
}

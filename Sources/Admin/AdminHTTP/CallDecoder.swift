internal import KafkaProtocol
internal import RecordFormat
internal import SchemaFormat
internal import Schemas
internal import TextFormats

/// Decodes the records of one request. It fetches their schemas as the caller, so that ACLs apply, and keeps
/// none for other requests.
final class CallDecoder {
    static let parameter = Parameter.query(
        "decode", .choice(["true", "false"]), standard: "false",
        "true: adds the JSON of keys and values that name a registered schema")

    /// Any binary data that begin with 0 or 1 seem to name a schema, so each record may need a look-up.
    private static let lookUpLimit = 100
    /// For fetched schemas and decoded text together.
    private static let byteLimit = 16 << 20
    private static let nanosecondLimit: UInt64 = 2_000_000_000
    /// The registry itself waits much longer for a leader, and people browse records also during an outage.
    private static let answerMilliseconds: Int64 = 3_000

    private let call: Call
    private var decoder = RecordDecoder()
    private var lookUpCount = 0
    private var byteCount = 0
    private var nanoseconds: UInt64 = 0
    /// The wait for a registry that has failed. If limits counted it, each page would end after one record.
    private(set) var futileNanoseconds: UInt64 = 0
    private var hasRegistryFailed = false
    /// Why a schema that may exist could not be fetched.
    private(set) var problem: String?

    /// Nil unless the request asks for decoding.
    init?(_ call: Call) {
        guard call.text(Self.parameter.name) == "true" else { return nil }
        self.call = call
    }

    /// Whether the request should decode no further record. It is asked between records, so that each
    /// request gets ahead.
    var isExhausted: Bool {
        lookUpCount >= Self.lookUpLimit || byteCount >= Self.byteLimit
            || nanoseconds - futileNanoseconds >= Self.nanosecondLimit
    }

    private var now: UInt64 { call.server.timeSource.monotonicNanoseconds() }

    static func namesSchema(_ record: Record) -> Bool {
        RecordPart.allCases.contains { FramedPayload($0, of: record) != nil }
    }

    /// The parts that name a schema. They have errors once the decoder is exhausted.
    func decode(_ record: Record) -> [DecodedPart] {
        guard isExhausted else { return RecordPart.allCases.compactMap { decode($0, of: record) } }
        let error = SchemaError.beyondLimit("this request has decoded all that it may; use a lower limit")
        return RecordPart.allCases.compactMap { part in
            FramedPayload(part, of: record).map {
                DecodedPart(part: part, id: $0.id, content: .failure(error))
            }
        }
    }

    /// Nil if the part names no schema.
    func decode(_ part: RecordPart, of record: Record) -> DecodedPart? {
        guard let framed = FramedPayload(part, of: record) else { return nil }
        let began = now
        defer { nanoseconds += now - began }
        if !decoder.knows(framed.id) {
            let fetched = Result { () throws(SchemaError) -> FetchedSchema in try fetch(framed.id) }
            decoder.learn(framed.id, fetched)
            if hasRegistryFailed { futileNanoseconds += now - began }
        }
        do throws(SchemaError) {
            let text = Array(try decoder.json(of: framed).utf8)
            byteCount += text.count
            return DecodedPart(part: part, id: framed.id, content: .success(text))
        } catch {
            return DecodedPart(part: part, id: framed.id, content: .failure(error))
        }
    }

    /// A failure of the registry does not fail the request, whose records are of use also as bytes.
    private func fetch(_ id: SchemaID) throws(SchemaError) -> FetchedSchema {
        if hasRegistryFailed, let problem { throw .invalidSchema(problem) }
        lookUpCount += 1
        var request = SchemaRegistryRequest(method: "GET", path: id.path)
        request.parameters = [.init(name: FetchedSchema.parameter.name, value: FetchedSchema.parameter.value)]
        let response: SchemaRegistryResponse
        do throws(RequestRefusal) {
            response = try call.server.nodeConnection(of: call.connection)
                .begin(request, version: 0, milliseconds: Self.answerMilliseconds).waitHere().0
            try RequestRefusal.check(response.errorCode, response.errorMessage, subject: "the cluster")
        } catch {
            hasRegistryFailed = true
            throw noteProblem(error.status < 500 ? error.message : "The schema registry does not respond.")
        }
        hasRegistryFailed = response.status >= 500
        byteCount += response.body.count
        if response.status == 404 { throw .invalidData("schema \(id) is not registered") }
        let body = try? OrderedJSON.parse(response.body, maximumDepth: 2 * SchemaLimits.depth)
        guard response.status == 200, let body else {
            throw noteProblem(body?["message"]?.text ?? "The registry's response cannot be read.")
        }
        return try FetchedSchema(body)
    }

    private func noteProblem(_ message: String) -> SchemaError {
        problem = message
        return .invalidSchema(message)
    }
}

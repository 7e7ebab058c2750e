internal import KafkaProtocol
internal import RecordForm
internal import SchemaFormat
internal import TextFormats

/// Fetches the schemas of one request as the caller, so that ACLs apply, and keeps none for other requests.
final class CallRegistry {
    /// The registry itself waits much longer for a leader, and people browse records also during an outage.
    private static let answerMilliseconds: Int64 = 3_000

    let catalog = SchemaCatalog()
    private let call: Call
    private var outage: RecordFault?
    /// The schemas that were asked for.
    private(set) var lookUpCount = 0
    private(set) var byteCount = 0
    /// The wait for a registry that has failed.
    private(set) var futileNanoseconds: UInt64 = 0
    /// Why a schema that may exist could not be fetched.
    private(set) var problem: String?

    init(_ call: Call) { self.call = call }

    /// Repeats `body` until all its questions are answered.
    func answering<Value>(_ body: () throws(RecordFault) -> Value) throws(RecordFault) -> Value {
        while true {
            do throws(RecordFault) {
                return try body()
            } catch {
                guard let question = error.question else { throw error }
                let began = call.server.timeSource.monotonicNanoseconds()
                guard let fault = outage ?? ask(question) else { continue }
                catalog.learn(question, fault)
                if fault.kind != .unknownSchema { problem = fault.description }
                guard fault.kind == .unavailable else { continue }
                outage = fault
                futileNanoseconds += call.server.timeSource.monotonicNanoseconds() - began
            }
        }
    }

    private func ask(_ question: RegistryQuestion) -> RecordFault? {
        switch question {
        case .schema, .version: lookUpCount += 1
        case .subjects, .versions: break
        }
        var request = SchemaRegistryRequest(method: "GET", path: question.path)
        request.parameters = [.init(name: FetchedSchema.parameter.name, value: FetchedSchema.parameter.value)]
        let response: SchemaRegistryResponse
        do throws(RequestRefusal) {
            response = try call.server.nodeConnection(of: call.connection)
                .begin(request, version: 0, milliseconds: Self.answerMilliseconds).waitHere().0
            try RequestRefusal.check(response.errorCode, response.errorMessage, subject: "the cluster")
        } catch {
            return RecordFault(
                error.status < 500 ? error.message : "The schema registry does not respond.", .unavailable)
        }
        byteCount += response.body.count
        if response.status == 404, case .schema(let id) = question {
            return RecordFault("schema \(id) is not registered", .unknownSchema)
        }
        let body = try? OrderedJSON.parse(response.body, maximumDepth: 2 * SchemaLimits.depth)
        return catalog.learn(question, status: Int(response.status), body)
    }
}

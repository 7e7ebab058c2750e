import RecordFormat
import SchemaFormat
import Schemas
import TextFormats

/// A writer with its log.
final class TestRegistry {
    private(set) var state = RegistryState()
    private(set) var log: [Record] = []
    var access = SubjectAccess.unlimited
    var site = RegistrySite(clusterID: "c", ids: IDSource(writer: "here", reservedID: 0, wasMirrored: false))

    init(_ records: [Record] = []) { for record in records { append(record.key ?? [], record.value) } }

    func append(_ key: [UInt8], _ value: [UInt8]?) {
        log.append(Record(offset: Offset(Int64(log.count)), timestamp: .none, key: key, value: value))
        state.replay(log[log.count - 1])
    }

    func store(_ key: String, _ value: String?) { append(Array(key.utf8), value.map { Array($0.utf8) }) }

    /// The last record of each key, without deletions.
    var compacted: [Record] {
        log.filter { record in
            record.value != nil && log.last { $0.key == record.key }?.offset == record.offset
        }
    }

    /// - Parameter line: such as `GET subjects?deleted=true`.
    /// - Returns: a field of the response, all of it, or the error code.
    @discardableResult
    func callAsFunction(_ line: String, _ body: String = "", field: String? = nil) -> String {
        let response = respond(line, body)
        let json = try? OrderedJSON.parse(response.body, maximumDepth: 20)
        let value = field.flatMap { json?[$0] } ?? json?["error_code"]
        return value?.text ?? value?.printed ?? String(decoding: response.body, as: UTF8.self)
    }

    /// Returns the ID or the error code.
    @discardableResult
    func register(_ subject: String, _ schema: String, _ more: String = "") -> String {
        self("POST subjects/\(subject)/versions", body(schema, more), field: "id")
    }

    private func respond(_ line: String, _ body: String) -> RegistryResponse {
        let words = line.split { " ?&".contains($0) }
        let parameters = words[2...].map { $0.split(separator: "=") }.map { (String($0[0]), String($0[1])) }
        do throws(RegistryError) {
            let call = try RegistryCall(
                method: String(words[0]), path: words[1].split(separator: "/").map { String($0) },
                parameters: parameters, body: Array(body.utf8))
            switch state.decide(call, access, site) {
            case .response(let response): return response
            case .refusal(let error): throw error
            case .needsWriter: return RegistryResponse(body: Array("needs the writer".utf8))
            case .change(let change):
                for (key, value) in change.records { append(key, value) }
                return change.response
            }
        } catch {
            return error.response
        }
    }
}

func body(_ schema: String, _ more: String = "") -> String {
    "{\"schema\":\(OrderedJSON.text(schema).printed)\(more.isEmpty ? "" : ",")\(more)}"
}

/// An Avro record with fields such as `a:int`, or `a:int:0` with a default.
func record(_ fields: String..., name: String = "R") -> String {
    let printed = fields.map { $0.split(separator: ":") }.map {
        #"{"name":"\#($0[0])","type":"\#($0[1])"\#($0.count > 2 ? ",\"default\":\($0[2])" : "")}"#
    }
    return #"{"type":"record","name":"\#(name)","fields":[\#(printed.joined(separator: ","))]}"#
}

func reference(_ name: String, _ subject: String, _ version: Int = 1) -> String {
    #""references":[{"name":"\#(name)","subject":"\#(subject)","version":\#(version)}]"#
}

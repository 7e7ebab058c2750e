internal import Base
public import RecordFormat
internal import SchemaFormat
public import TextFormats

/// Writes the content of records as docs/reference/records.md describes it. The cases are the documented
/// spellings, and `IncomingRecord` reads them all.
public enum RecordWriter: Sendable {
    /// Binary data in hexadecimal, and decoded JSON in place of the bytes.
    case commandLine
    /// Binary data in base64, and decoded JSON in a string beside the bytes.
    case rest
    /// Also text in base64.
    case restBase64

    /// Writes the key, the value and the headers into an open object.
    public func write(_ record: Record, _ decoded: [DecodedPart], to json: inout JSONText) {
        write(record.key, decoded.first { $0.part == .key }, .key, &json)
        write(record.value, decoded.first { $0.part == .value }, .value, &json)
        json.array("headers") { json in
            for header in record.headers {
                json.object { json in
                    let name = header.name
                    json.field("key", name)
                    if !name.utf8.elementsEqual(header.key) { writeBytes("key", header.key, to: &json) }
                    writeBytes("value", header.value, to: &json)
                }
            }
        }
    }

    /// Writes text if the bytes are UTF-8, and otherwise a field with a longer name.
    public func writeBytes(_ name: String, _ bytes: [UInt8]?, to json: inout JSONText) {
        guard let bytes else { return json.nullField(name) }
        if self != .restBase64, let text = String(validating: bytes, as: UTF8.self) {
            json.field(name, text)
        } else if self == .commandLine {
            json.field(name + "Hex", rawJSON: "\"\(Hexadecimal.text(bytes))\"")
        } else {
            json.field(name + "Base64", Base64.text(bytes))
        }
    }

    private func write(
        _ bytes: [UInt8]?, _ decoded: DecodedPart?, _ names: PartFields, _ json: inout JSONText
    ) {
        guard let decoded else { return writeBytes(names.text, bytes, to: &json) }
        let text = decoded.text.map { String(decoding: $0, as: UTF8.self) }
        if self == .commandLine, let text {
            json.field(names.text, rawJSON: text)
        } else {
            writeBytes(names.text, bytes, to: &json)
        }
        if let content = decoded.content, self == .commandLine {
            if case .failure(let fault) = content { json.field(names.error, fault.description) }
            write(decoded.id, number: names.schemaID, guid: names.schemaGUID, &json)
        } else if let content = decoded.content {
            json.object(names.decoded) { json in
                write(decoded.id, number: "schemaId", guid: "schemaGuid", &json)
                if let text { json.field("json", text) }
                if case .failure(let fault) = content { json.field("error", fault.description) }
            }
        }
        if let entry = decoded.identified, decoded.message == nil {
            return json.field(names.schema, rawJSON: entry.label)
        }
        // A number that only happens to fit a schema must not be encoded anew, unless its JSON is edited.
        let isDoubtful = self == .commandLine && text != nil && decoded.identified == nil
        if decoded.identified == nil, decoded.message == nil, !isDoubtful { return }
        json.object(names.schema) { json in
            if let entry = decoded.identified {
                json.field("guid", entry.guidText)
                json.field("fingerprint", entry.fingerprint)
                json.field("hex", entry.prefixHex)
            }
            if let message = decoded.message { json.field("message", message) }
            guard isDoubtful else { return }
            json.field("hex", bytes.map(Hexadecimal.text))
            json.field("json", text)
        }
    }

    private func write(_ id: SchemaID, number: String, guid: String, _ json: inout JSONText) {
        switch id {
        case .number(let value): json.field(number, value)
        case .guid(let value): json.field(guid, value.description)
        }
    }
}

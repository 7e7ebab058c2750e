internal import RecordFormat
internal import SchemaFormat

/// The names of the fields that describe a key or a value.
final class PartFields: Sendable {
    let text, hex, base64, json, schema, schemaID, schemaGUID, decoded, error, size: String
    /// A part has one of these.
    let ofBytes, ofContent: [String]

    static let key = PartFields("key")
    static let value = PartFields("value")

    private init(_ name: String) {
        (text, hex, base64, json) = (name, name + "Hex", name + "Base64", name + "Json")
        (schema, schemaID, schemaGUID) = (name + "Schema", name + "SchemaId", name + "SchemaGuid")
        (decoded, error, size) = (name + "Decoded", name + "Error", name + "Size")
        ofBytes = [text, hex, base64]
        ofContent = ofBytes + [json]
    }

    var misplacedJSON: RecordFault { RecordFault("\(schema) is for JSON to encode; put that in \(json)") }
    var all: [String] { ofContent + [schema, schemaID, schemaGUID, decoded, error, size] }
}

extension RecordPart {
    var fields: PartFields { self == .key ? .key : .value }

    func subject(of topic: String) -> String {
        SubjectStrategy.topicName.subject(of: self, topic: topic, record: nil) ?? topic
    }
}

extension Record {
    subscript(part: RecordPart) -> [UInt8]? {
        get { part == .key ? key : value }
        set { if part == .key { key = newValue } else { value = newValue } }
    }

    /// The header that names the part's schema in place of a prefix.
    func schemaHeaderIndex(of part: RecordPart) -> Int? {
        let index = headers.lastIndex { $0.key.elementsEqual(part.headerName.utf8) }
        return index.flatMap { headers[$0].value == nil ? nil : $0 }
    }
}

internal import SchemaFormat
internal import TextFormats

/// Breaks schemas into lines for people. The registry stores Avro and JSON Schema as one line.
enum SchemaLayout {
    /// A level of a schema can take several levels of JSON.
    static let maximumDepth = 4 * SchemaLimits.depth
    private static let width = 100

    static func lines(of source: SchemaSource) -> [String] {
        let bytes = Array(source.text.utf8)
        guard let json = try? OrderedJSON.parse(bytes, maximumDepth: maximumDepth) else {
            var lines = bytes.split(separator: 0x0A, omittingEmptySubsequences: false)
            if lines.last?.isEmpty == true { lines.removeLast() }
            return lines.map { String(decoding: $0, as: UTF8.self) }
        }
        var lines: [String] = []
        append(json, indent: "", label: "", end: "", to: &lines)
        return lines
    }

    /// What belongs to a schema besides its text. References have the form of `--reference`.
    static func attachments(of source: SchemaSource) -> [String] {
        var lines = source.references.map { "reference \($0.name)=\($0.subject):\($0.version)" }
        if let metadata = source.metadata { lines.append("metadata \(metadata.printed)") }
        if let rules = source.ruleSet { lines.append("rules \(rules.printed)") }
        return lines
    }

    private static func append(
        _ json: OrderedJSON, indent: String, label: String, end: String, to lines: inout [String]
    ) {
        let members = members(of: json)
        if let text = oneLine(json), members.isEmpty || (indent + label + text).utf8.count <= width {
            return lines.append(indent + label + text + end)
        }
        let (opening, closing) = json.fields == nil ? ("[", "]") : ("{", "}")
        lines.append(indent + label + opening)
        for (index, member) in members.enumerated() {
            let comma = index + 1 < members.count ? "," : ""
            append(member.value, indent: indent + "  ", label: member.label, end: comma, to: &lines)
        }
        lines.append(indent + closing + end)
    }

    /// Nil if the value contains an object, so that each field of a record has a line of its own.
    private static func oneLine(_ json: OrderedJSON) -> String? {
        var texts: [String] = []
        for (label, value) in members(of: json) {
            guard value.fields == nil, let text = oneLine(value) else { return nil }
            texts.append(label + text)
        }
        if texts.isEmpty { return json.printed }
        let content = texts.joined(separator: ", ")
        return json.fields == nil ? "[\(content)]" : "{\(content)}"
    }

    private static func members(of json: OrderedJSON) -> [(label: String, value: OrderedJSON)] {
        if let fields = json.fields {
            return fields.map { ("\(OrderedJSON.text($0.key).printed): ", $0.value) }
        }
        return (json.array ?? []).map { ("", $0) }
    }
}

internal import Base
internal import TextFormats

/// An object of the form, whose fields are all known. A null field counts as missing.
struct FormObject {
    let fields: OrderedFields

    init(_ json: OrderedJSON, _ subject: String, known: [String]) throws(RecordFault) {
        guard case .object(let fields) = json else { throw RecordFault("\(subject) must be a JSON object") }
        for (name, _) in fields where !known.contains(where: { $0 == name }) {
            let near = nearestSpelling(to: String(name.prefix(100)), among: known)
            throw RecordFault(
                "\(subject) has no field \(quotedText(name))" + (near.map { " (did you mean \($0)?)" } ?? ""))
        }
        self.fields = fields
    }

    subscript(name: String) -> OrderedJSON? { fields[name].flatMap { $0.isNull ? nil : $0 } }

    func text(_ name: String) throws(RecordFault) -> String? {
        guard let json = self[name] else { return nil }
        guard let text = json.text else { throw RecordFault("\(name) must be a string or null") }
        return text
    }

    func number<Number: FixedWidthInteger>(_ name: String, from least: Number) throws(RecordFault) -> Number?
    {
        guard let json = self[name] else { return nil }
        guard let given = json.integer else { throw RecordFault("\(name) must be a whole number") }
        guard let number = Number(exactly: given), number >= least else {
            throw RecordFault("\(name) cannot be \(given)")
        }
        return number
    }

    /// The one of the fields that is given.
    func choice(among names: [String]) throws(RecordFault) -> String? {
        var found: String?
        for name in names where self[name] != nil {
            if let found { throw RecordFault("it has both \(found) and \(name)") }
            found = name
        }
        return found
    }

    /// The content of one of `names.ofBytes`.
    func bytes(_ name: String?, _ names: PartFields) throws(RecordFault) -> [UInt8]? {
        guard let name, let text = try text(name) else { return nil }
        if name == names.text { return Array(text.utf8) }
        guard let bytes = name == names.hex ? Hexadecimal.bytes(text) : Base64.bytes(text) else {
            throw RecordFault(
                "\(name) must be \(name == names.hex ? "pairs of hexadecimal digits" : "base64")")
        }
        return bytes
    }
}

internal import Base
internal import TextFormats

/// An object of the form, whose fields are all known. A null field counts as missing.
struct FormObject {
    /// The names that an object may have, each of at most 15 bytes.
    struct Names {
        fileprivate let texts: [String]
        fileprivate let codes: [UInt128]

        init(_ texts: [String]) {
            self.texts = texts
            codes = texts.map(FormObject.code)
            invariant(!codes.contains(0), "the name of a field is too long")
        }
    }

    private var codes: [UInt128] = []
    private let fields: OrderedFields

    init(_ json: OrderedJSON, _ subject: String, known: Names) throws(RecordFault) {
        guard case .object(let fields) = json else { throw RecordFault("\(subject) must be a JSON object") }
        self.fields = fields
        codes.reserveCapacity(fields.count)
        for index in 0..<fields.endIndex {
            let name = fields[index].key
            codes.append(Self.code(name))
            if known.codes.contains(codes[index]) { continue }
            let near = nearestSpelling(to: String(name.prefix(100)), among: known.texts)
            throw RecordFault(
                "\(subject) has no field \(quotedText(name))" + (near.map { " (did you mean \($0)?)" } ?? ""))
        }
    }

    /// A short name as a number, and 0 for others. Comparing strings would take most of an import's time.
    private static func code(_ name: String) -> UInt128 {
        var name = name
        return name.withUTF8 { $0.count < 16 ? $0.reduce(1) { $0 &<< 8 | UInt128($1) } : 0 }
    }

    /// Also a field that is null.
    func written(_ name: String) -> OrderedJSON? {
        codes.firstIndex(of: Self.code(name)).map { fields[$0].value }
    }

    subscript(name: String) -> OrderedJSON? { written(name).flatMap { $0.isNull ? nil : $0 } }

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
        guard let bytes = name == names.hex ? Hexadecimal.bytes(text.utf8) : Base64.bytes(text) else {
            throw RecordFault(
                "\(name) must be \(name == names.hex ? "pairs of hexadecimal digits" : "base64")")
        }
        return bytes
    }
}

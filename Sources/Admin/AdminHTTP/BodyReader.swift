internal import Base
internal import Settings
internal import TextFormats

/// Reads the fields of a JSON object in the body of a request.
struct BodyReader {
    private let fields: OrderedFields
    /// What error messages call it.
    private let place: String

    /// - Parameter fields: those there may be.
    init(_ body: [UInt8], fields: [String]) throws(RequestRefusal) {
        try self.init(Self.parse(body), at: "the body", fields: fields)
    }

    init(_ value: OrderedJSON, at place: String, fields known: [String]) throws(RequestRefusal) {
        guard case .object(let fields) = value else {
            throw .badRequest("\(place) is not an object.", hint: Self.reference)
        }
        for name in fields.map(\.key).sorted() where !known.contains(name) {
            let near = nearestSpelling(to: name, among: known)
            throw .badRequest(
                "\(place) cannot have a field \"\(name)\".",
                hint: near.map { "Did you mean \($0)?" } ?? "Known are \(known.joined(separator: ", ")).")
        }
        self.fields = fields
        self.place = place
    }

    static let reference = "GET /api/v1/openapi.json describes what is expected."

    private static let maximumDepth = 64
    /// The longest string in Kafka's protocol.
    private static let nameByteCount = Int(Int16.max)

    static func parse(_ body: [UInt8]) throws(RequestRefusal) -> OrderedJSON {
        do throws(JSONError) {
            return try OrderedJSON.parseDocument(body, maximumDepth: maximumDepth)
        } catch {
            if error.exceededDepth != nil {
                throw .badRequest("The body has \(error).", hint: "Send a deeper document as a string.")
            }
            throw .badRequest("The body is not JSON: \(error).", hint: reference)
        }
    }

    /// Nil where it is missing.
    func valueIfGiven(_ name: String) -> OrderedJSON? { fields[name] }

    func wrong(_ name: String, _ words: String) -> RequestRefusal {
        .badRequest("\(name) of \(place) \(words).", hint: Self.reference)
    }

    func text(_ name: String) throws(RequestRefusal) -> String {
        guard let value = fields[name] else { throw wrong(name, "is missing") }
        guard case .text(let text) = value else { throw wrong(name, "is not a string") }
        return text
    }

    /// Nil where it is missing or null.
    func textIfGiven(_ name: String) throws(RequestRefusal) -> String? {
        guard let value = fields[name], !value.isNull else { return nil }
        guard case .text(let text) = value else { throw wrong(name, "is not a string") }
        return text
    }

    /// Nil where it is missing or null.
    /// - Parameters:
    ///   - measure: what is counted; a string may then have the number with a unit.
    ///   - now: milliseconds since 1970, for relative times.
    func integerIfGiven(
        _ name: String, _ range: ClosedRange<Int64>, _ measure: Measure = .items, now: Int64 = 0
    ) throws(RequestRefusal) -> Int64? {
        guard let value = fields[name], !value.isNull else { return nil }
        var number: Int64?
        switch (value, measure) {
        case (.number, _): number = value.integer
        case (.text, .items): break
        case (.text(let text), _):
            do throws(QuantityError) {
                number = try measure.number(text, now: now)
            } catch {
                throw wrong(name, "cannot be \(quotedText(text)): \(error)")
            }
        default: break
        }
        guard let number, range.contains(number) else {
            throw wrong(name, "is not a whole number from \(range.lowerBound) to \(range.upperBound)")
        }
        return number
    }

    /// A string that must not be empty; nil if it is missing or null.
    func nameIfGiven(_ field: String) throws(RequestRefusal) -> String? {
        guard let text = try textIfGiven(field) else { return nil }
        guard (1...Self.nameByteCount).contains(text.utf8.count) else {
            throw wrong(field, "must have 1 to \(Self.nameByteCount) bytes")
        }
        return text
    }

    func name(_ field: String) throws(RequestRefusal) -> String {
        guard let text = try nameIfGiven(field) else { throw wrong(field, "is missing") }
        return text
    }

    /// The value that a word stands for; nil if it is missing or null.
    func choiceIfGiven<Value>(_ name: String, _ choices: [(String, Value)]) throws(RequestRefusal) -> Value? {
        guard let word = try textIfGiven(name) else { return nil }
        guard let found = choices.first(where: { $0.0 == word }) else {
            throw wrong(name, "is not one of \(choices.map(\.0).joined(separator: ", "))")
        }
        return found.1
    }

    func choice<Value>(_ name: String, _ choices: [(String, Value)]) throws(RequestRefusal) -> Value {
        guard let value = try choiceIfGiven(name, choices) else { throw wrong(name, "is missing") }
        return value
    }

    func integer(_ name: String, _ range: ClosedRange<Int64>) throws(RequestRefusal) -> Int64 {
        guard let value = try integerIfGiven(name, range) else { throw wrong(name, "is missing") }
        return value
    }

    /// Settings of a topic with their values, which may be numbers and booleans, and strings with units.
    func settings(_ name: String) throws(RequestRefusal) -> [(name: String, value: String)] {
        guard let value = fields[name], !value.isNull else { return [] }
        guard case .object(let settings) = value else { throw wrong(name, "is not an object") }
        return try Self.settings(settings.sorted { $0.key < $1.key }, of: "\(name) of \(place)")
    }

    /// - Parameter subject: what error messages call the object that has these fields.
    static func settings(_ fields: [(key: String, value: OrderedJSON)], of subject: String)
        throws(RequestRefusal) -> [(name: String, value: String)]
    {
        var result: [(name: String, value: String)] = []
        for (key, value) in fields {
            switch value {
            case .text(let text):
                // What is not valid is refused by the controller, with its reason.
                let setting = SettingTable.descriptor(key, .topic)
                result.append((key, (try? setting?.text(fromCommandLine: text)) ?? text))
            case .bool(let isOn): result.append((key, isOn ? "true" : "false"))
            default:
                guard let number = value.integer else {
                    throw .badRequest("\(subject) has no plain value for \(key).", hint: reference)
                }
                result.append((key, String(number)))
            }
        }
        return result
    }
}

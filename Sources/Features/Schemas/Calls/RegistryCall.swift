internal import Base
internal import SchemaFormat
internal import TextFormats

/// A request of Confluent's REST interface, matched with its route. Its body is parsed later, off the lanes.
public struct RegistryCall: Sendable {
    public let route: RegistryRoute
    /// The subject in the path.
    public private(set) var subject: String?
    /// The version, ID or GUID in the path.
    private(set) var item = ""
    private let parameters: [(name: String, value: String)]
    private let body: [UInt8]

    /// This leaves room for the largest schema with its escapes, and for its references.
    private static let bodyByteCount = 4 * SchemaLimits.textByteCount

    /// - Parameter path: its parts, without percent escapes.
    public init(
        method: String, path: [String], parameters: [(name: String, value: String)] = [], body: [UInt8] = []
    ) throws(RegistryError) {
        guard body.count <= Self.bodyByteCount else {
            throw RegistryError(
                .tooLarge, "The request is larger than the limit of \(Self.bodyByteCount) bytes.")
        }
        self.parameters = parameters
        self.body = body
        var path =
            path.count > 2 && path[0] == "contexts" && [".", ":.:"].contains(path[1])
            ? Array(path[2...]) : path
        if path == ["config", ":.:"] || path == ["mode", ":.:"] { path.removeLast() }
        route = try RegistryRoute.find(method, path)
        for (pattern, part) in zip(route.parts, path) {
            if pattern == "{subject}" { subject = try SubjectName.checked(part) }
            if pattern == "{item}" { item = part }
        }
    }

    /// Whether a successful answer stays right, so that an outdated state can give it.
    public var hasLastingAnswer: Bool { route.isLasting && item != "latest" && item != "-1" }

    /// Whether answering may mean parsing and comparing many schemas.
    public var isExpensive: Bool { !body.isEmpty || !values("format").isEmpty || route.parts == ["schemas"] }

    func values(_ name: String) -> [String] { parameters.filter { $0.name == name }.map(\.value) }

    /// Python's clients write `True`.
    public func flag(_ name: String) -> Bool { values(name).last?.lowercased() == "true" }

    /// Whether `deleted` and `deletedOnly` select something that is soft-deleted, or is not.
    func selects(isDeleted: Bool) -> Bool { flag("deletedOnly") ? isDeleted : !isDeleted || flag("deleted") }

    /// The items that `offset` and `limit` select.
    func page<Item>(_ items: [Item], atMost maximum: Int = .max) throws(RegistryError) -> [Item] {
        let (offset, limit) = (try number("offset"), try number("limit"))
        return Array(items.dropFirst(max(offset, 0)).prefix(limit > 0 ? min(limit, maximum) : maximum))
    }

    private func number(_ name: String) throws(RegistryError) -> Int {
        guard let number = Int(values(name).last ?? "0") else {
            throw RegistryError(.badRequest, "The parameter \(name) must be a whole number.")
        }
        return number
    }

    /// The version in the path; nil for the latest.
    func version() throws(RegistryError) -> Int32? {
        if item == "latest" || item == "-1" { return nil }
        if let number = Int32(item), number > 0 { return number }
        throw RegistryError(
            .invalidVersion,
            "The specified version \(quotedText(item)) is not a valid version id. "
                + "Use a number from 1, or latest."
        )
    }

    func fields() throws(RegistryError) -> OrderedFields {
        do throws(JSONError) {
            let json = try OrderedJSON.parse(
                TextEncoding.utf8(body), maximumDepth: RegistryRecord.maximumDepth)
            if let fields = json.fields { return fields }
        } catch {
            throw RegistryError(.badRequest, "The request's body is not JSON: \(error).")
        }
        throw RegistryError(.badRequest, "The request's body must be a JSON object.")
    }
}

enum SubjectName {
    /// A topic's name and a record's name fit together.
    static let byteCount = 1_000

    /// Removes the name of the default context, and refuses other contexts.
    static func withoutContext(_ name: String) throws(RegistryError) -> String {
        let plain = name.hasPrefix(":.:") || name.hasPrefix(":*:") ? String(name.dropFirst(3)) : name
        if plain.hasPrefix(":.") || plain.hasPrefix(":*:") { throw .notServed("contexts") }
        return plain
    }

    static func checked(_ name: String) throws(RegistryError) -> String {
        let plain = try withoutContext(name)
        guard (1...byteCount).contains(plain.utf8.count),
            !plain.unicodeScalars.contains(where: { $0.properties.generalCategory == .control })
        else {
            throw RegistryError(
                .invalidSubject, "A subject must have 1 to \(byteCount) bytes, and no control characters.")
        }
        return plain
    }
}

/// Why a JSON value does not fit a schema, with the place as data, so that an editor can show it.
public struct EncodingFault: Error, Sendable, Equatable, CustomStringConvertible {
    public let error: SchemaError
    /// The keys and indexes that lead to the fault, as the value spells them. For a missing field, the last
    /// key is the one to add.
    public let path: [String]

    public init(_ error: SchemaError, path: [String] = []) {
        self.error = error
        self.path = path
    }

    /// The path as a JSON pointer (RFC 6901). It is empty for the whole value.
    public var pointer: String { path.map { "/" + Self.escaped($0) }.joined() }

    public var description: String { error.description }

    /// A key as a part of a JSON pointer.
    public static func escaped(_ key: String) -> String {
        let parts: [String] = key.unicodeScalars.map { $0 == "~" ? "~0" : $0 == "/" ? "~1" : String($0) }
        return parts.joined()
    }
}

public import SchemaFormat
public import TextFormats

/// Why a record cannot be read, encoded or decoded.
public struct RecordFault: Error, CustomStringConvertible {
    /// Decides the status of a response, and the way out.
    public enum Kind: Sendable, Equatable {
        case malformed
        /// The text to encode is no JSON.
        case syntax(JSONError)
        /// The JSON does not fit its schema, at a place in the notation of RFC 6901.
        case mismatch(pointer: String)
        case unknownSchema
        case denied
        case unavailable
        /// No fault yet: give the registry's answer to `SchemaCatalog.learn`, and try again.
        case unanswered(RegistryQuestion)
    }

    public let kind: Kind
    /// A clause that follows the place of the record.
    public let description: String
    public internal(set) var part: RecordPart?
    /// The schema of an exported key or value, if the fault is that it was not found.
    public internal(set) var missingGUID: SchemaGUID?

    public init(_ description: String, _ kind: Kind = .malformed) {
        self.kind = kind
        self.description = description
    }

    public var question: RegistryQuestion? {
        if case .unanswered(let question) = kind { question } else { nil }
    }
}

internal import Base
internal import SchemaFormat

/// A JSON pointer for messages. Places share their beginnings, so long keys are not copied.
final class Place: Sendable, CustomStringConvertible {
    private let parent: Place?
    private let key: String

    /// - Parameter document: the name of a reference; empty for the schema itself and for a record.
    convenience init(document: String = "") { self.init(parent: nil, key: document) }

    private init(parent: Place?, key: String) {
        self.parent = parent
        self.key = key
    }

    subscript(key: String) -> Place { Place(parent: self, key: key) }

    var description: String {
        let shown = quotedText(key).unicodeScalars.dropFirst().dropLast()
        guard let parent else { return String(shown) + "#" }
        return "\(parent)/\(EncodingFault.escaped(String(shown)))"
    }
}

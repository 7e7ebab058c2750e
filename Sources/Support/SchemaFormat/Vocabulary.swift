/// The text that a schema's `decode` can write without copying it from the payload, apart from JSON's
/// punctuation. A search for any other word need not decode the payloads that lack it.
///
/// Too large a vocabulary only slows a search down. One that is too small makes it miss records.
public struct Vocabulary: Sendable {
    /// Names of fields, symbols and types, and literals.
    public var words: [String]
    /// For each form of computed text, such as numbers or times, all characters that it can have.
    public var alphabets: [String] = []

    public static let numberAlphabet = "0123456789+-.e"
    public static let timeAlphabet = "0123456789+-.TZ"
    public static let literals = ["null", "true", "false", "NaN", "-Infinity"]

    public init(words: [String] = []) { self.words = words }

    /// Adds an alphabet, unless the vocabulary has it already.
    public mutating func add(alphabet: String) {
        if !alphabets.contains(alphabet) { alphabets.append(alphabet) }
    }
}

/// A schema that knows its vocabulary.
public protocol SearchableSchema {
    /// Nil if `decode` can write any text.
    var vocabulary: Vocabulary? { get }
}

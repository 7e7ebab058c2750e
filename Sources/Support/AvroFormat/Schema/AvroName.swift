internal import Base

/// The name of a record, an enum or a fixed type.
struct AvroName: Hashable, Sendable {
    /// Empty for a name outside all namespaces.
    let namespace: String
    let simple: String

    /// A namespace is written once, but hashed for each name in it.
    static let maximumByteCount = 1_000

    /// - Parameter namespace: applies if the text has no dot.
    init(_ text: String, in namespace: String) throws(Refusal) {
        if let dot = text.utf8.lastIndex(of: UInt8(ascii: ".")) {
            self.namespace = String(decoding: text.utf8[..<dot], as: UTF8.self)
            simple = String(decoding: text.utf8[dot...].dropFirst(), as: UTF8.self)
        } else {
            self.namespace = namespace
            simple = text
        }
        try Self.checkLength(self.namespace)
        try Self.checkLength(simple)
    }

    var full: String { namespace.isEmpty ? simple : "\(namespace).\(simple)" }

    /// The shortest text that means this name in a namespace.
    func text(in namespace: String) -> String {
        namespace == self.namespace && AvroType.Kind(rawValue: simple) == nil ? simple : full
    }

    /// Checks the name of a type, a field or a symbol. The specification allows only ASCII, but registries
    /// hold what Java accepted: letters of all scripts, and any namespace.
    static func misspelling(of text: String) -> Refusal? {
        let scalars = text.unicodeScalars
        guard let first = scalars.first, isLetter(first),
            scalars.allSatisfy({ isLetter($0) || $0.properties.generalCategory == .decimalNumber })
        else {
            return Refusal(
                "the name \(quotedText(text)) must consist of letters, digits and _, "
                    + "and not begin with a digit")
        }
        return nil
    }

    static func checkLength(_ text: String) throws(Refusal) {
        if text.utf8.count <= maximumByteCount { return }
        throw Refusal(
            "the name \(quotedText(text)) exceeds the limit of \(maximumByteCount) bytes", isBeyondLimit: true
        )
    }

    private static func isLetter(_ scalar: Unicode.Scalar) -> Bool {
        if scalar.isASCII { return scalar == "_" || (0x61...0x7A).contains(scalar.value | 0x20) }
        switch scalar.properties.generalCategory {
        case .uppercaseLetter, .lowercaseLetter, .titlecaseLetter, .modifierLetter, .otherLetter: return true
        default: return false
        }
    }
}

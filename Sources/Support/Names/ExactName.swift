/// A string that generic code compares, orders and hashes by its UTF-8 bytes.
///
/// ASCII has one spelling only, so the standard library's fast paths serve it. Nothing here allocates.
public struct ExactName: Hashable, Comparable, Sendable {
    public let text: String

    @inlinable
    public init(_ text: String) { self.text = text }

    // `==` and `hash` declare their effects, as String's do. Without that, each caller has to assume that
    // they free objects, and retains both strings and whatever holds them around the call.

    @_effects(readonly)
    public static func == (left: ExactName, right: ExactName) -> Bool {
        if left.text.utf8.count != right.text.utf8.count { return false }
        // Characters that are equivalent to ASCII have more bytes, so one side decides.
        return left.isASCII
            ? areEquivalent(left.text, right.text) : left.text.utf8.elementsEqual(right.text.utf8)
    }

    public static func < (left: ExactName, right: ExactName) -> Bool {
        left.isASCII && right.isASCII
            ? precedes(left.text, right.text) : left.text.utf8.lexicographicallyPrecedes(right.text.utf8)
    }

    @_effects(releasenone)
    public func hash(into hasher: inout Hasher) {
        if isASCII { return text.hash(into: &hasher) }
        for byte in text.utf8 { hasher.combine(byte) }
        // No UTF-8 contains this byte: it separates the name from the next field.
        hasher.combine(UInt8.max)
    }

    /// Whether earlier releases took the two for one name, by Unicode equivalence.
    public func wasSame(as other: ExactName) -> Bool { areEquivalent(text, other.text) }

    /// Reads a flag of the string; the bytes only if the flag is not set.
    private var isASCII: Bool {
        var span = text.utf8Span
        return span.isKnownASCII || span.checkForASCII()
    }
}

// Generic, so that they reach the standard library's operators.

private func areEquivalent<Value: Equatable>(_ left: Value, _ right: Value) -> Bool { left == right }

private func precedes<Value: Comparable>(_ left: Value, _ right: Value) -> Bool { left < right }

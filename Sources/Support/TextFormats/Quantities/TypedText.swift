internal import Base

/// Text that a person typed or copied, prepared for reading: ASCII letters in lower case, every kind of space
/// as a plain one, and neither spaces at the ends nor characters that cannot be seen.
struct TypedText {
    /// UTF-8 that has not been read yet.
    var rest: ArraySlice<UInt8>

    /// Longer text is neither a number nor a time.
    private static let maximumByteCount = 200

    /// - Throws: `malformed` for text that is longer than any quantity.
    init(_ text: String, expected: @autoclosure () -> String) throws(QuantityError) {
        guard text.utf8.count <= Self.maximumByteCount else { throw .malformed(expected: expected()) }
        var bytes: [UInt8] = []
        for scalar in text.unicodeScalars {
            switch scalar {
            case "A"..."Z": bytes.append(UInt8(truncatingIfNeeded: scalar.value) | 0x20)
            case "\t": bytes.append(0x20)
            // The minus sign of typesetters, and both letters for millionths.
            case "\u{2212}": bytes.append(UInt8(ascii: "-"))
            case "\u{B5}", "\u{3BC}": bytes.append(UInt8(ascii: "u"))
            default:
                if scalar.isSpace {
                    bytes.append(0x20)
                } else if !scalar.isInvisible {
                    bytes += String(scalar).utf8
                }
            }
        }
        rest = bytes[...]
        skipSpaces()
        while rest.last == 0x20 { rest.removeLast() }
    }

    var isEmpty: Bool { rest.isEmpty }
    var next: UInt8? { rest.first }
    /// The byte behind the next one.
    var afterNext: UInt8? { rest.dropFirst().first }

    mutating func skipSpaces() { rest = rest.drop { $0 == 0x20 } }

    /// Passes over a character if it is next.
    mutating func consumeCharacter(_ character: Unicode.Scalar) -> Bool {
        guard rest.first == UInt8(ascii: character) else { return false }
        rest.removeFirst()
        return true
    }

    /// Passes over a word if it is next and no letter follows.
    mutating func accept(word: String) -> Bool {
        let count = word.utf8.count
        guard rest.starts(with: word.utf8), !(rest.dropFirst(count).first.map(Self.isLetter) ?? false) else {
            return false
        }
        rest.removeFirst(count)
        return true
    }

    /// The letters that are next, also those outside of ASCII.
    mutating func takeLetters() -> String {
        String(decoding: takePrefix(while: Self.isLetter), as: UTF8.self)
    }

    mutating func takeDigits() -> ArraySlice<UInt8> { takePrefix(while: Self.isDigit) }

    private mutating func takePrefix(while isPart: (UInt8) -> Bool) -> ArraySlice<UInt8> {
        let part = rest.prefix(while: isPart)
        rest.removeFirst(part.count)
        return part
    }

    static func isDigit(_ byte: UInt8) -> Bool { byte >= UInt8(ascii: "0") && byte <= UInt8(ascii: "9") }

    static func isLetter(_ byte: UInt8) -> Bool {
        byte >= UInt8(ascii: "a") && byte <= UInt8(ascii: "z") || byte >= 0x80
    }
}

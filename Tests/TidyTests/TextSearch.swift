import Foundation

// Regular expressions and `Character` are too slow for all lines of the project. These functions work on
// bytes, and leave few lines for the slower means.

extension String {
    /// Whether the bytes of `word` occur.
    func holds(_ word: String) -> Bool { strstr(self, word) != nil }

    /// All lines, empty ones too.
    var linesByBytes: [Substring] {
        utf8.split(separator: UInt8(ascii: "\n"), omittingEmptySubsequences: false).map(Substring.init)
    }
}

extension Substring {
    /// Whether the bytes of `word` occur.
    func holds(_ word: String) -> Bool { String(self).holds(word) }
}

extension StringProtocol {
    /// The runs of ASCII letters, digits and underscores, in order.
    var identifiers: [String] {
        Array(utf8).split { !isIdentifierByte($0) }.map { String(decoding: $0, as: UTF8.self) }
    }
}

private func isIdentifierByte(_ byte: UInt8) -> Bool {
    // Setting the bit 32 turns a capital letter into a small one.
    (UInt8(ascii: "a")...UInt8(ascii: "z")).contains(byte | 32)
        || (UInt8(ascii: "0")...UInt8(ascii: "9")).contains(byte) || byte == UInt8(ascii: "_")
}

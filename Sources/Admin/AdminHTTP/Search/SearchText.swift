internal import Base
internal import RecordForm
internal import SchemaFormat

/// Text that a user looks for. It is found in what the console shows, however a producer has spelled that.
/// Comparisons allocate nothing but a buffer that they share.
final class SearchText {
    private let text: [UInt8]
    /// The text, also with the other usual spaces around the colons and commas of JSON.
    private let spellings: [ByteSearch]
    /// For bytes whose escapes are resolved: the same, and with the text's own escapes resolved.
    private var resolvedSpellings: [ByteSearch]
    private let isNumber: Bool
    /// What text such as `0x00ff` stands for.
    private let binary: ByteSearch?
    /// It has at least the room for a number of 64 bits.
    private var buffer = [UInt8](repeating: 0, count: 20)

    init(_ bytes: some Sequence<UInt8>) {
        text = Array(bytes)
        let spaced = Self.spacings(of: text)
        spellings = spaced.map { ByteSearch($0) }
        resolvedSpellings = spellings
        isNumber = text.allSatisfy("-0123456789".utf8.contains)
        let digits = text.starts(with: "0x".utf8) ? String(decoding: text.dropFirst(2), as: UTF8.self) : nil
        binary = digits.flatMap { Hexadecimal.bytes($0.utf8) }.map { ByteSearch($0) }
        for spelling in spaced where spelling.contains(JSONEscapes.backslash) {
            let count = JSONEscapes.resolve(spelling.span.bytes, into: &buffer)
            resolvedSpellings.append(ByteSearch(buffer[..<count]))
        }
    }

    /// Whether the bytes contain the text, as it is or with escapes.
    func isIn(_ bytes: RawSpan) -> Bool {
        for spelling in spellings where spelling.isIn(bytes) { return true }
        guard bytes.position(of: JSONEscapes.backslash) != nil else { return false }
        let count = JSONEscapes.resolve(bytes, into: &buffer)
        let resolved = buffer
        for spelling in resolvedSpellings where spelling.isIn(resolved.span.bytes.extracting(first: count)) {
            return true
        }
        return false
    }

    /// Whether bytes that are no text contain it as a number, or in hexadecimal.
    func isIn(binary bytes: RawSpan) -> Bool {
        if let binary {
            guard binary.isIn(bytes) else { return false }
            return ReadableBytes.number(bytes) != nil || bytes.position(of: 0) != nil || !Self.isUTF8(bytes)
        }
        guard isNumber, let number = ReadableBytes.number(bytes) else { return false }
        var (start, rest) = (buffer.count, number.magnitude)
        repeat {
            start -= 1
            buffer[start] = UInt8(ascii: "0") + UInt8(rest % 10)
            rest /= 10
        } while rest > 0
        if number < 0 {
            start -= 1
            buffer[start] = UInt8(ascii: "-")
        }
        let digits = buffer
        return spellings[0].isIn(digits.span.bytes.extracting(droppingFirst: start))
    }

    /// The parts of the text that decoded JSON contains only if its payload does.
    func words(outside vocabulary: Vocabulary) -> [SearchText] {
        let known = Array(vocabulary.words.joined(separator: ",").utf8)
        // Text without punctuation lies within one name or value.
        let words = text.split(whereSeparator: "\"{}[],:".utf8.contains).map { $0.drop { $0 == Self.space } }
        return words.prefix(Self.wordLimit).filter { word in
            if word.contains(JSONEscapes.backslash) || ByteSearch(word).isIn(known.span.bytes) {
                return false
            }
            // Decoders write this character for bytes that are not UTF-8.
            if String(decoding: word, as: UTF8.self).unicodeScalars.contains("\u{FFFD}") { return false }
            return !vocabulary.alphabets.contains { word.allSatisfy($0.utf8.contains) }
        }.map { SearchText($0) }
    }

    /// Each word costs a pass over the vocabulary, and may cost one over each record.
    private static let wordLimit = 16
    private static let space = UInt8(ascii: " ")

    /// The text first, then as other producers space it.
    private static func spacings(of text: [UInt8]) -> [[UInt8]] {
        var result = [text]
        for (colon, comma) in [(":", ","), (": ", ", "), (" : ", ", ")] {
            var spaced: [UInt8] = []
            var rest = text[...]
            while let byte = rest.popFirst() {
                let behind = byte == space ? rest : rest.drop { $0 == space }
                if byte == UInt8(ascii: "\""), behind.first == UInt8(ascii: ":") {
                    spaced.append(byte)
                    spaced += colon.utf8
                    rest = behind.dropFirst().drop { $0 == space }
                } else if byte == UInt8(ascii: ","), behind.first == UInt8(ascii: "\"") {
                    spaced += comma.utf8
                    rest = behind
                } else {
                    spaced.append(byte)
                }
            }
            if !result.contains(spaced) { result.append(spaced) }
        }
        return result
    }

    private static func isUTF8(_ bytes: RawSpan) -> Bool {
        do {
            _ = try UTF8Span(validating: Span<UInt8>(_bytes: bytes))
            return true
        } catch {
            return false
        }
    }
}

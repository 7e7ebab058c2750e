internal import Base
internal import Names

/// Reads JSON (RFC 8259) from UTF-8.
struct JSONParser {
    let bytes: [UInt8]
    var position = 0
    /// Comments in the style of Java count as white space.
    var allowsComments = false
    /// Takes the later value of a repeated key, which is an error otherwise.
    var allowsRepeatedKeys = false
    var allowsTrailingText = false
    /// Refuses numbers beyond the range of `Double`.
    var needsFiniteNumbers = false
    /// Checks the grammar only, and returns placeholders. Repeated keys, unpaired surrogates and strings that
    /// are not UTF-8 then pass.
    var skipsValues = false
    /// A key that an object has twice.
    private var repeatedKey: String?
    private let maximumDepth: Int
    private var isTooDeep = false
    private let verbatim: [[String]]
    /// The keys that lead to the current value.
    private var path: [String] = []

    /// A whole number with up to this many digits is within the range of `Double`.
    private static let finiteDigitCount = 308

    init(bytes: [UInt8], maximumDepth: Int, verbatim: [[String]] = []) {
        self.bytes = bytes
        self.maximumDepth = maximumDepth
        self.verbatim = verbatim
    }

    /// Reads one value and white space around it.
    mutating func document() throws(JSONError) -> OrderedJSON {
        guard let value = value(depth: 0) else { throw error }
        skipSpace()
        guard position == bytes.count || allowsTrailingText else { throw error }
        return value
    }

    private var error: JSONError {
        let before = bytes[..<position]
        let lineStart = before.lastIndex(of: UInt8(ascii: "\n")).map { $0 + 1 } ?? 0
        let found = repeatedKey.map { "the key \(quotedText($0)) a second time" }
        return JSONError(
            line: before.count { $0 == UInt8(ascii: "\n") } + 1, column: position - lineStart + 1,
            found: found ?? next.map { quotedText([$0]) } ?? "end",
            exceededDepth: isTooDeep ? maximumDepth : nil)
    }

    private var next: UInt8? { position < bytes.count ? bytes[position] : nil }

    private mutating func skipSpace() {
        repeat {
            while let byte = next, byte == 0x20 || byte == 0x09 || byte == 0x0A || byte == 0x0D {
                position += 1
            }
        } while allowsComments && skipComment()
    }

    private mutating func skipComment() -> Bool {
        guard let end = takeWord("//") ? "\n" : takeWord("/*") ? "*/" : nil else { return false }
        while next != nil, !takeWord(end) { position += 1 }
        return true
    }

    /// Passes over `byte`, after white space, if it is next.
    private mutating func consumeByte(_ byte: UInt8) -> Bool {
        skipSpace()
        guard next == byte else { return false }
        position += 1
        return true
    }

    private mutating func takeWord(_ word: String) -> Bool {
        let count = word.utf8.count
        guard bytes.count - position >= count,
            bytes[position..<position + count].elementsEqual(word.utf8)
        else { return false }
        position += count
        return true
    }

    private mutating func value(depth: Int) -> OrderedJSON? {
        isTooDeep = depth >= maximumDepth
        if isTooDeep { return nil }
        skipSpace()
        switch next {
        case UInt8(ascii: "{"): return object(depth: depth)
        case UInt8(ascii: "["): return array(depth: depth)
        case UInt8(ascii: "\""): return string().map { .text($0) }
        case UInt8(ascii: "t"): return takeWord("true") ? .bool(true) : nil
        case UInt8(ascii: "f"): return takeWord("false") ? .bool(false) : nil
        case UInt8(ascii: "n"): return takeWord("null") ? .null : nil
        default: return number()
        }
    }

    private mutating func number() -> OrderedJSON? {
        let start = position
        _ = takeByte(UInt8(ascii: "-"))
        // Nothing stands behind a zero in front.
        if !takeByte(UInt8(ascii: "0")) && takeDigits() == 0 { return nil }
        var isWhole = true
        if takeByte(UInt8(ascii: ".")) {
            isWhole = false
            if takeDigits() == 0 { return nil }
        }
        if takeByte(UInt8(ascii: "e")) || takeByte(UInt8(ascii: "E")) {
            isWhole = false
            if !takeByte(UInt8(ascii: "-")) { _ = takeByte(UInt8(ascii: "+")) }
            if takeDigits() == 0 { return nil }
        }
        if skipsValues { return .null }
        guard let digits = validText(start..<position) else { return nil }
        if needsFiniteNumbers, !isWhole || position - start > Self.finiteDigitCount,
            Double(digits)?.isFinite != true
        {
            return nil
        }
        return .number(digits)
    }

    /// `String(validating:)` is not specialized for slices, and would take a third of the parser's time.
    private func validText(_ range: Range<Int>) -> String? {
        guard let valid = try? UTF8Span(validating: bytes.span.extracting(range)) else { return nil }
        return String(copying: valid)
    }

    private mutating func takeByte(_ byte: UInt8) -> Bool {
        guard next == byte else { return false }
        position += 1
        return true
    }

    private mutating func takeDigits() -> Int {
        let start = position
        while let byte = next, byte >= UInt8(ascii: "0"), byte <= UInt8(ascii: "9") { position += 1 }
        return position - start
    }

    private mutating func object(depth: Int) -> OrderedJSON? {
        position += 1
        var fields = OrderedFields()
        if consumeByte(UInt8(ascii: "}")) { return .object(fields) }
        repeat {
            skipSpace()
            guard next == UInt8(ascii: "\""), let key = string(), consumeByte(UInt8(ascii: ":")),
                let value = field(key, depth: depth + 1)
            else { return nil }
            if skipsValues || fields.add(value, named: key) { continue }
            guard allowsRepeatedKeys else {
                repeatedKey = key
                return nil
            }
            fields.replace(value, named: key)
        } while consumeByte(UInt8(ascii: ","))
        return consumeByte(UInt8(ascii: "}")) ? .object(fields) : nil
    }

    private mutating func field(_ key: String, depth: Int) -> OrderedJSON? {
        if verbatim.isEmpty { return value(depth: depth) }
        path.append(key)
        defer { path.removeLast() }
        skipSpace()
        let start = position
        let isNested = next == UInt8(ascii: "{") || next == UInt8(ascii: "[")
        guard let value = value(depth: depth) else { return nil }
        guard isNested, verbatim.contains(path) else { return value }
        return .text(String(decoding: bytes[start..<position], as: UTF8.self))
    }

    private mutating func array(depth: Int) -> OrderedJSON? {
        position += 1
        var values: [OrderedJSON] = []
        if consumeByte(UInt8(ascii: "]")) { return .array(values) }
        repeat {
            guard let value = value(depth: depth + 1) else { return nil }
            if !skipsValues { values.append(value) }
        } while consumeByte(UInt8(ascii: ","))
        return consumeByte(UInt8(ascii: "]")) ? .array(values) : nil
    }

    private mutating func string() -> String? {
        position += 1
        let start = position
        while let byte = next, byte >= 0x20, byte != UInt8(ascii: "\""), byte != UInt8(ascii: "\\") {
            position += 1
        }
        if takeByte(UInt8(ascii: "\"")) {
            return skipsValues ? "" : validText(start..<position - 1)
        }
        var text = Array(bytes[start..<position])
        while let byte = next {
            position += 1
            switch byte {
            case UInt8(ascii: "\""): return skipsValues ? "" : String(validating: text, as: UTF8.self)
            case UInt8(ascii: "\\"):
                guard let escaped = next else { return nil }
                position += 1
                if escaped == UInt8(ascii: "u") {
                    guard let scalar = escapedScalar() else { return nil }
                    text.append(contentsOf: String(scalar).utf8)
                } else {
                    guard let plain = Self.unescaped(escaped) else { return nil }
                    text.append(plain)
                }
            case 0..<0x20: return nil
            default: text.append(byte)
            }
        }
        return nil
    }

    /// The character behind `\u`: four digits, or two times four for one beyond the first 65,536.
    private mutating func escapedScalar() -> Unicode.Scalar? {
        guard let first = fourDigits() else { return nil }
        if skipsValues { return " " }
        guard (0xD800..<0xDC00).contains(first) else { return Unicode.Scalar(first) }
        guard takeByte(UInt8(ascii: "\\")), takeByte(UInt8(ascii: "u")), let second = fourDigits(),
            (0xDC00..<0xE000).contains(second)
        else { return nil }
        return Unicode.Scalar(0x10000 + (first - 0xD800) << 10 + (second - 0xDC00))
    }

    private mutating func fourDigits() -> UInt32? {
        var number: UInt32 = 0
        for _ in 0..<4 {
            guard let byte = next, let digit = Hexadecimal.value(of: byte) else { return nil }
            number = number << 4 | UInt32(digit)
            position += 1
        }
        return number
    }

    private static func unescaped(_ letter: UInt8) -> UInt8? {
        switch letter {
        case UInt8(ascii: "\""), UInt8(ascii: "\\"), UInt8(ascii: "/"): letter
        case UInt8(ascii: "b"): 0x08
        case UInt8(ascii: "f"): 0x0C
        case UInt8(ascii: "n"): 0x0A
        case UInt8(ascii: "r"): 0x0D
        case UInt8(ascii: "t"): 0x09
        default: nil
        }
    }
}

/// Text that is not JSON: what was found, and where.
public struct JSONError: Error, Hashable, Sendable, CustomStringConvertible {
    /// Both are counted from 1, the column in bytes.
    public let line: Int
    public let column: Int
    let found: String
    /// The limit, if the text was refused because of its nesting.
    public let exceededDepth: Int?

    public var description: String {
        let problem = exceededDepth.map { "a value nested deeper than the limit of \($0) levels" }
        return "\(problem ?? "unexpected \(found)") in line \(line), column \(column)"
    }
}

internal import Base

// Text of the kind that Java's Properties class reads and writes, one `key=value` a line:
//
//   - lines end with LF, CR or CR LF; a line that ends with an odd number of backslashes goes on in the next
//     one, whose leading white space does not count
//   - a line that begins with `#` or `!`, after white space, is a comment; an empty one means nothing
//   - the key ends at the first `=`, `:` or white space without a backslash before it; white space around the
//     separator does not count
//   - \t \n \r \f and \uXXXX (a UTF-16 unit) stand for what they name, a backslash before any other character
//     for it
//   - bytes are ISO 8859-1
//   - of several lines with the same key the last one counts
//
// Beyond Java: text behind a byte order mark is read as UTF-8 or UTF-16. Stricter than Java: \u must be
// followed by four digits that make up whole characters.

/// What a properties file has that cannot be taken.
public struct JavaPropertiesError: Error, Equatable, Sendable, CustomStringConvertible {
    /// Counted from 1: where the property begins.
    public let line: Int
    /// What was found.
    public let reason: String

    public var description: String { "line \(line): \(reason)" }
}

/// One line of a properties file that is not a comment.
public struct JavaProperty: Hashable, Sendable {
    public let key: String
    public let value: String
    /// Counted from 1; 0 for a property that was not read from a file. Does not count for equality.
    public let line: Int

    public static func == (left: JavaProperty, right: JavaProperty) -> Bool {
        left.key == right.key && left.value == right.value
    }

    public func hash(into hasher: inout Hasher) {
        hasher.combine(key)
        hasher.combine(value)
    }
}

/// The lines of a properties file, in their order.
public struct JavaProperties: Hashable, Sendable {
    private enum Line: Hashable, Sendable {
        /// A comment or an empty line, unchanged.
        case other([UInt8])
        case property(JavaProperty)
    }

    private var lines: [Line] = []

    public init() {}

    /// The properties in the order of the file. A key may occur several times; the last one counts.
    public var entries: [JavaProperty] {
        lines.compactMap { line in
            if case .property(let property) = line { return property }
            return nil
        }
    }

    /// The keys in the order of the file.
    public var keys: [String] { entries.map(\.key) }

    /// Setting replaces the value where the key is, or adds a line at the end; setting nil removes the line.
    public subscript(key: String) -> String? {
        get { entries.last { $0.key == key }?.value }
        set {
            let place = lines.lastIndex { line in
                if case .property(let property) = line { return property.key == key }
                return false
            }
            let property = newValue.map { Line.property(JavaProperty(key: key, value: $0, line: 0)) }
            switch (place, property) {
            case (let place?, let property?): lines[place] = property
            case (let place?, nil): lines.remove(at: place)
            case (nil, let property?): lines.append(property)
            case (nil, nil): break
            }
        }
    }

    /// Adds a comment; `text` may have no line ends and only ASCII characters.
    public mutating func addComment(_ text: String) { lines.append(.other(Array("#\(text)".utf8))) }

    /// - Parameter allowsRepetition: whether a key may occur several times, as Java permits. Files that only
    ///   programs write are damaged then.
    public init(parsing bytes: [UInt8], allowsRepetition: Bool = false) throws(JavaPropertiesError) {
        var seen: Set<String> = []
        let bytes = Self.latin1(bytes)
        var rest = bytes[...]
        var number = 0
        while !rest.isEmpty {
            let first = number + 1
            var line = Self.takeLine(&rest, &number)
            let content = line.drop(while: Self.isSpace)
            if content.isEmpty || content.first == UInt8(ascii: "#") || content.first == UInt8(ascii: "!") {
                lines.append(.other(Array(line)))
                continue
            }
            var logical = Array(content)
            while Self.endsWithOpenBackslash(logical) {
                logical.removeLast()
                guard !rest.isEmpty else { break }
                line = Self.takeLine(&rest, &number)
                logical += line.drop(while: Self.isSpace)
            }
            // Only backslashes and empty lines.
            if logical.isEmpty { continue }
            guard let (key, value) = Self.property(logical) else {
                // The line may have a password.
                throw JavaPropertiesError(line: first, reason: "it has a bad \\u escape")
            }
            guard seen.insert(key).inserted || allowsRepetition else {
                throw JavaPropertiesError(line: first, reason: "\(quotedText(key)) is set a second time")
            }
            lines.append(.property(JavaProperty(key: key, value: value, line: first)))
        }
    }

    /// Text behind a byte order mark as Java expects it: ISO 8859-1, with escapes for all other characters.
    private static func latin1(_ bytes: [UInt8]) -> [UInt8] {
        let text = TextEncoding.utf8(bytes)
        if text == bytes { return bytes }
        var result: [UInt8] = []
        result.reserveCapacity(text.count)
        for unit in String(decoding: text, as: UTF8.self).utf16 {
            if unit < 0x100 {
                result.append(UInt8(truncatingIfNeeded: unit))
            } else {
                // A backslash before a character stands for the character.
                if endsWithOpenBackslash(result) { result.removeLast() }
                result += escape(unit)
            }
        }
        return result
    }

    private static func escape(_ unit: UInt16) -> [UInt8] {
        Array(("\\u" + Hexadecimal.padded(unit, uppercase: true)).utf8)
    }

    /// The content of a file with the same lines.
    public func encoded() -> [UInt8] {
        var text: [UInt8] = []
        text.reserveCapacity(256)
        for line in lines {
            switch line {
            case .other(let bytes): text += bytes
            case .property(let property):
                Self.escape(property.key, isKey: true, into: &text)
                text.append(UInt8(ascii: "="))
                Self.escape(property.value, isKey: false, into: &text)
            }
            text.append(UInt8(ascii: "\n"))
        }
        return text
    }

    private static func takeLine(_ rest: inout ArraySlice<UInt8>, _ number: inout Int) -> ArraySlice<UInt8> {
        number += 1
        let end = rest.firstIndex { $0 == UInt8(ascii: "\n") || $0 == UInt8(ascii: "\r") } ?? rest.endIndex
        let line = rest[rest.startIndex..<end]
        rest = rest[end...]
        if let terminator = rest.popFirst(), terminator == UInt8(ascii: "\r"),
            rest.first == UInt8(ascii: "\n")
        {
            rest = rest.dropFirst()
        }
        return line
    }

    private static func isSpace(_ byte: UInt8) -> Bool { byte == 0x20 || byte == 0x09 || byte == 0x0C }

    private static func endsWithOpenBackslash(_ line: [UInt8]) -> Bool {
        line.reversed().prefix { $0 == UInt8(ascii: "\\") }.count % 2 == 1
    }

    /// Takes a line apart; nil for a bad escape.
    private static func property(_ line: [UInt8]) -> (String, String)? {
        var end = 0
        while end < line.count && !isSpace(line[end]) && !isSeparator(line[end]) {
            end += line[end] == UInt8(ascii: "\\") ? 2 : 1
        }
        end = min(end, line.count)
        var rest = line[end...].drop(while: isSpace)
        if let first = rest.first, isSeparator(first) { rest = rest.dropFirst().drop(while: isSpace) }
        guard let key = unescaped(line[..<end]), let value = unescaped(rest) else { return nil }
        return (key, value)
    }

    private static func isSeparator(_ byte: UInt8) -> Bool {
        byte == UInt8(ascii: "=") || byte == UInt8(ascii: ":")
    }

    private static func unescaped(_ bytes: ArraySlice<UInt8>) -> String? {
        var units: [UInt16] = []
        units.reserveCapacity(bytes.count)
        var rest = bytes
        while let byte = rest.popFirst() {
            guard byte == UInt8(ascii: "\\"), let escaped = rest.popFirst() else {
                units.append(UInt16(byte))
                continue
            }
            switch escaped {
            case UInt8(ascii: "t"): units.append(0x09)
            case UInt8(ascii: "n"): units.append(0x0A)
            case UInt8(ascii: "r"): units.append(0x0D)
            case UInt8(ascii: "f"): units.append(0x0C)
            case UInt8(ascii: "u"):
                let digits = rest.prefix(4)
                guard digits.count == 4, let pair = Hexadecimal.bytes(digits) else { return nil }
                units.append(UInt16(pair[0]) << 8 | UInt16(pair[1]))
                rest = rest.dropFirst(4)
            default: units.append(UInt16(escaped))
            }
        }
        return String(validating: units, as: UTF16.self)
    }

    /// As Java writes it: spaces are escaped in keys and at the beginning of values.
    private static func escape(_ text: String, isKey: Bool, into output: inout [UInt8]) {
        for (index, unit) in text.utf16.enumerated() {
            switch unit {
            case 0x20:
                output += (isKey || index == 0 ? "\\ " : " ").utf8
            case 0x09: output += "\\t".utf8
            case 0x0A: output += "\\n".utf8
            case 0x0D: output += "\\r".utf8
            case 0x0C: output += "\\f".utf8
            case UInt16(UInt8(ascii: "\\")), UInt16(UInt8(ascii: "=")), UInt16(UInt8(ascii: ":")),
                UInt16(UInt8(ascii: "#")), UInt16(UInt8(ascii: "!")):
                output.append(UInt8(ascii: "\\"))
                output.append(UInt8(truncatingIfNeeded: unit))
            case 0x21..<0x7F: output.append(UInt8(truncatingIfNeeded: unit))
            default: output += escape(unit)
            }
        }
    }
}

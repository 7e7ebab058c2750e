/// Rewrites a regular expression of ECMA-262, the dialect of JSON Schema, where PCRE2 would read it
/// differently. Java's `(?i)`, `\Q...\E` and properties work too, for the schemas of Java programs.
struct PatternTranslation {
    private(set) var text = ""
    /// The largest minimum of a repetition, such as 8 for `a{8,20}`.
    private(set) var reach = 0
    /// Syntax that only Perl has, and whose cost the matcher could not measure.
    private(set) var foreignSyntax: String?

    private var rest: ArraySlice<Unicode.Scalar>
    private var isInClass = false
    private var ignoresCase = false
    private var wideRangeCount = 0

    private static let spaces = #"\t-\r\p{Z}\x{FEFF}"#
    private static let nonSpaces =
        #"\x00-\x08\x0E-\x1F!-\x9F\xA1-\x{167F}\x{1681}-\x{1FFF}\x{200B}-\x{2027}\x{202A}-\x{202E}"#
        + #"\x{2030}-\x{205E}\x{2060}-\x{2FFF}\x{3001}-\x{FEFE}\x{FF00}-\x{10FFFF}"#
    /// PCRE2 knows only the short names of Unicode's categories.
    private static let categories: NameDictionary<String> = [
        "Letter": "L", "Lowercase_Letter": "Ll", "Uppercase_Letter": "Lu", "Mark": "M", "Number": "N",
        "Decimal_Number": "Nd", "digit": "Nd", "Punctuation": "P", "Symbol": "S", "Separator": "Z",
    ]

    /// The classes of ASCII that only Java writes as properties.
    private static let posixClasses: NameSet = [
        "Alnum", "Blank", "Cntrl", "Digit", "Graph", "Print", "Punct", "XDigit",
    ]

    init(_ source: String) {
        rest = ArraySlice(source.unicodeScalars)
        while let scalar = rest.popFirst() {
            let next = scalar == "\\" ? escape() : isInClass ? classMember(scalar) : item(scalar)
            text += next
        }
    }

    /// To ignore case, PCRE2 visits each character of a range, which can have a million.
    var compilationStepCount: Int { text.utf8.count + (ignoresCase ? wideRangeCount << 16 : 0) }

    private mutating func skip(_ word: String) -> Bool {
        guard rest.starts(with: word.unicodeScalars) else { return false }
        rest.removeFirst(word.unicodeScalars.count)
        return true
    }

    private static func string(_ scalars: ArraySlice<Unicode.Scalar>) -> String {
        String(String.UnicodeScalarView(scalars))
    }

    private mutating func item(_ scalar: Unicode.Scalar) -> String {
        switch scalar {
        case "[": isInClass = true
        case "(": inspectGroup()
        case "{":
            let digits = rest.prefix { $0 >= "0" && $0 <= "9" }
            reach = max(reach, Int(UInt16(Self.string(digits)) ?? 0))
        default: break
        }
        return String(scalar)
    }

    private mutating func inspectGroup() {
        if rest.first == "*" { foreignSyntax = "(*" }
        guard rest.first == "?" else { return }
        let flags = rest.dropFirst().prefix { "ims-".unicodeScalars.contains($0) }
        if flags.contains("i") { ignoresCase = true }
        let kind = rest[flags.endIndex...]
        let isKnown = [":", ")", "=", "!", "<", ">", "P<"].contains { kind.starts(with: $0.unicodeScalars) }
        if !isKnown { foreignSyntax = "(" + Self.string(rest.prefix(flags.count + 2)) }
    }

    private mutating func classMember(_ scalar: Unicode.Scalar) -> String {
        switch scalar {
        case "]": isInClass = false
        // These could make a POSIX class, such as [:alpha:].
        case "[", ":", ".", "=": return "\\\(scalar)"
        case "-":
            if "dDwWsSpP".unicodeScalars.contains(where: { rest.starts(with: ["\\", $0]) }) { return #"\-"# }
            if let end = rest.first, end == "\\" || !end.isASCII { wideRangeCount += 1 }
        default: break
        }
        return String(scalar)
    }

    private mutating func escape() -> String {
        guard let letter = rest.popFirst() else { return "\\" }
        switch letter {
        case "u": return codePoint()
        case "v": return #"\x0B"#
        case "Q": return quotation()
        case "d", "D", "w", "W", "s", "S", "p", "P":
            // A hyphen beside a set, as in [\w-.], stands for itself.
            return characterSet(letter) + (isInClass && skip("-") ? #"\-"# : "")
        case "X", "g", "E": foreignSyntax = "\\\(letter)"
        case "c" where rest.first?.properties.isAlphabetic != true: foreignSyntax = #"\c"#
        default: break
        }
        return "\\\(letter)"
    }

    private mutating func characterSet(_ letter: Unicode.Scalar) -> String {
        switch letter {
        case "s": return isInClass ? Self.spaces : "[\(Self.spaces)]"
        case "S" where isInClass:
            wideRangeCount += 1
            return Self.nonSpaces
        case "S": return "[^\(Self.spaces)]"
        case "p" where skip("{"), "P" where skip("{"):
            let name = Self.string(rest.prefix { $0 != "}" })
            rest.removeFirst(name.unicodeScalars.count)
            return skip("}") ? property(name, letter) : "\\\(letter){"
        default: return "\\\(letter)"
        }
    }

    private func property(_ name: String, _ letter: Unicode.Scalar) -> String {
        if Self.posixClasses.contains(name) {
            let member = "[:\(letter == "P" ? "^" : "")\(name.lowercased()):]"
            return isInClass ? member : "[\(member)]"
        }
        let bare = name.hasPrefix("Is") ? String(name.dropFirst(2)) : name
        return "\\\(letter){\(Self.categories[bare] ?? bare)}"
    }

    private mutating func quotation() -> String {
        var literals = ""
        while !skip(#"\E"#), let scalar = rest.popFirst() { literals += Self.literal(scalar.value) }
        return literals
    }

    /// Reads what follows `\u`. PCRE2 refuses what is malformed, and half of a surrogate pair.
    private mutating func codePoint() -> String {
        if skip("{") { return #"\x{"# }
        guard let first = codeUnit() else { return #"\u"# }
        guard (0xD800..<0xDC00).contains(first), skip(#"\u"#), let second = codeUnit(),
            (0xDC00..<0xE000).contains(second)
        else { return Self.literal(first) }
        let high: UInt32 = (first - 0xD800) << 10
        return Self.literal(0x10000 + high + (second - 0xDC00))
    }

    private mutating func codeUnit() -> UInt32? {
        let digits = rest.prefix(4).prefix(while: \.properties.isASCIIHexDigit)
        rest.removeFirst(digits.count)
        return digits.count == 4 ? UInt32(Self.string(digits), radix: 16) : nil
    }

    private static func literal(_ value: UInt32) -> String { "\\x{\(String(value, radix: 16))}" }
}

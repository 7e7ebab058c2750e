internal import Base
internal import SchemaFormat

/// A line and column, counted from 1.
struct Place {
    var line: Int
    var column: Int

    /// The place of a declaration that came from a descriptor.
    static let unknown = Place(line: 0, column: 0)

    private var prefix: String { line == 0 ? "" : "line \(line), column \(column): " }

    func error(_ reason: String) -> SchemaError { .invalidSchema(prefix + reason) }

    func beyondLimit(_ reason: String) -> SchemaError { .beyondLimit(prefix + reason) }

    func check(_ condition: Bool, _ reason: @autoclosure () -> String) throws(SchemaError) {
        if !condition { throw error(reason()) }
    }

    func checkNesting(_ depth: Int, of subject: String) throws(SchemaError) {
        guard depth > ProtobufLimits.nesting else { return }
        throw beyondLimit("\(subject) are nested more than \(ProtobufLimits.nesting) deep")
    }
}

/// Splits .proto text into tokens, and holds the next one.
struct Tokens {
    enum Kind { case identifier, number, string, symbol, end }

    private(set) var kind = Kind.end
    /// The token as it was written, so a string still has its quotes.
    private(set) var text = ""
    private(set) var place = Place.unknown

    private let bytes: [UInt8]
    private let hasPlaces: Bool
    private var start = 0
    private var position = 0
    private var reached = Place(line: 1, column: 1)

    init(_ source: String, hasPlaces: Bool) throws(SchemaError) {
        bytes = Array(source.utf8)
        self.hasPlaces = hasPlaces
        if source.hasPrefix("\u{FEFF}") { position = 3 }
        try advance()
    }

    // MARK: Taking tokens

    func unexpected(_ expected: String) -> SchemaError {
        place.error("expected \(expected), but found \(kind == .end ? "the end" : quotedText(text))")
    }

    mutating func accept(_ token: String) throws(SchemaError) -> Bool {
        guard text == token else { return false }
        try advance()
        return true
    }

    mutating func expect(_ token: String) throws(SchemaError) {
        guard try accept(token) else { throw unexpected(quotedText(token)) }
    }

    /// Skips empty statements. Returns false after it has taken the closing brace.
    mutating func continuesBlock() throws(SchemaError) -> Bool {
        while try accept(";") {}
        guard kind != .end else { throw unexpected("\"}\"") }
        return try !accept("}")
    }

    mutating func identifier() throws(SchemaError) -> String {
        guard kind == .identifier else { throw unexpected("a name") }
        return try word()
    }

    /// Takes a name with dots, which may also begin with one. Its parts may begin with digits or hyphens,
    /// because connectors name packages after databases and tables.
    mutating func dottedName() throws(SchemaError) -> String {
        var name = try acceptDot() ? "." : ""
        name += try word()
        while try acceptDot() { name += try "." + word() }
        return name
    }

    private mutating func acceptDot() throws(SchemaError) -> Bool {
        guard text.hasPrefix(".") else { return false }
        _ = try take(byteCount: 1)
        return true
    }

    private mutating func word() throws(SchemaError) -> String {
        let count = bytes[start...].prefix(while: Spelling.isWordPart).count
        guard count > 0 else { throw unexpected("a name") }
        return try take(byteCount: count)
    }

    /// Takes ASCII characters from the beginning of the token, wherever the scanner has ended it.
    private mutating func take(byteCount: Int) throws(SchemaError) -> String {
        reached.column += start + byteCount - position
        position = start + byteCount
        text = String(decoding: bytes[start..<position], as: UTF8.self)
        return try advance()
    }

    mutating func integer(in bounds: ClosedRange<Int>) throws(SchemaError) -> Int {
        let sign = try bounds.lowerBound < 0 ? (accept("-") ? "-" : "") : ""
        guard let wide = Spelling.integer(sign + text), let value = Int(exactly: wide), bounds.contains(value)
        else { throw unexpected("a number from \(bounds.lowerBound) to \(bounds.upperBound)") }
        try advance()
        return value
    }

    /// Takes all adjacent strings, which count as one.
    mutating func string() throws(SchemaError) -> [UInt8] {
        guard kind == .string else { throw unexpected("a string") }
        var joined: [UInt8] = []
        while kind == .string {
            guard let part = StringLiteral.unescaped(Array(text.utf8).dropFirst().dropLast()) else {
                throw place.error("the string has an invalid escape sequence")
            }
            joined += part
            try advance()
        }
        return joined
    }

    mutating func stringAsText() throws(SchemaError) -> String {
        String(decoding: try string(), as: UTF8.self)
    }

    /// Moves to the next token, and returns the text of the one before.
    @discardableResult
    mutating func advance() throws(SchemaError) -> String {
        try skipLayout()
        if hasPlaces { place = reached }
        let previous = text
        start = position
        kind = try scanToken()
        text = String(decoding: bytes[start..<position], as: UTF8.self)
        return previous
    }

    // MARK: Scanning

    private var isAtEnd: Bool { position == bytes.count }

    private func byte(_ distance: Int = 0) -> UInt8 {
        position + distance < bytes.count ? bytes[position + distance] : 0
    }

    private func sees(_ character: Unicode.Scalar, _ distance: Int = 0) -> Bool {
        byte(distance) == UInt8(ascii: character)
    }

    /// Moves over one character.
    private mutating func step() {
        guard !isAtEnd else { return }
        if sees("\n") { reached = Place(line: reached.line + 1, column: 0) }
        reached.column += 1
        repeat { position += 1 } while UTF8.isContinuation(byte())
    }

    private mutating func skipLayout() throws(SchemaError) {
        while true {
            if sees(" ") || (9...13).contains(byte()) {
                step()
            } else if sees("/"), sees("/", 1) {
                while !isAtEnd, !sees("\n") { step() }
            } else if sees("/"), sees("*", 1) {
                let (opening, start) = (reached, position)
                while position < start + 4 || !sees("*", -2) || !sees("/", -1) {
                    try opening.check(!isAtEnd, "the comment is not closed")
                    step()
                }
            } else {
                return
            }
        }
    }

    private mutating func scanToken() throws(SchemaError) -> Kind {
        if isAtEnd { return .end }
        if Spelling.isDigit(byte(sees(".") ? 1 : 0)) {
            // Ending at a second dot keeps a name such as 1.2.3 from being scanned again for each part.
            var hasDot = false
            while Spelling.isNamePart(byte()) || (sees(".") && !exchange(&hasDot, with: true)) {
                if sees("e") || sees("E"), sees("+", 1) || sees("-", 1) { step() }
                step()
            }
            return .number
        }
        if Spelling.isNamePart(byte()) {
            // A hyphen before a digit may be a sign, as in `to-1`. Where a name is due, `word` reads on.
            while Spelling.isWordPart(byte()), !(sees("-") && Spelling.isDigit(byte(1))) { step() }
            return .identifier
        }
        let first = Unicode.Scalar(byte())
        step()
        guard first == "\"" || first == "'" else { return .symbol }
        while !sees(first) {
            try place.check(!isAtEnd && !sees("\n"), "the string is not closed")
            if sees("\\") { step() }
            step()
        }
        step()
        return .string
    }
}

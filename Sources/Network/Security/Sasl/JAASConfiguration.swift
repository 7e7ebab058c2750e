// The value of `sasl.jaas.config`, in the format of Java's login configurations without a name and braces:
//
//   org.apache.kafka.common.security.plain.PlainLoginModule required
//       username="admin" password="secret" user_alice="wonder";
//
// a class, a flag (`required`), options, and a semicolon. Names and values are words or stand in quotes, in
// which a backslash escapes the next character as in Java. Comments are those of Java. Kafka allows one
// module.

/// Why text is no login configuration. Never repeats a part of the text, which may be a password.
public struct JAASError: Error, Hashable, Sendable, CustomStringConvertible {
    public let description: String

    init(_ description: String) { self.description = description }
}

/// A login module with its options, from `sasl.jaas.config`.
public struct JAASConfiguration: Hashable, Sendable {
    /// The name of a Java class, which dmq never loads.
    public let module: String
    public let options: [String: String]
    /// `user_NAME="password"`: users that may log in with PLAIN.
    public private(set) var users: NameDictionary<String> = [:]

    public init(parsing text: String) throws(JAASError) {
        var tokens = JAASTokens(text)
        try self.init(&tokens)
        if try tokens.next() != nil { throw JAASError("there must be one login module only") }
    }

    /// Reads a JAAS file, whose sections have the form `NAME { MODULE; MODULE; };`.
    /// - Returns: the modules of each section.
    public static func sections(inFile text: String) throws(JAASError) -> [String: [JAASConfiguration]] {
        var tokens = JAASTokens(text)
        var sections: [String: [JAASConfiguration]] = [:]
        do throws(JAASError) {
            while let token = try tokens.next() {
                guard case .text(let name) = token, try tokens.skip("{") else {
                    throw JAASError("a section must begin with its name and {")
                }
                if sections[name] != nil { throw JAASError("a section is repeated") }
                var modules: [JAASConfiguration] = []
                while try !tokens.skip("}") { modules.append(try JAASConfiguration(&tokens)) }
                sections[name] = modules
                _ = try tokens.skip(";")
            }
        } catch {
            throw JAASError("line \(tokens.lineNumber(in: text)): \(error)")
        }
        return sections
    }

    /// Writes a module with its options as a value of `sasl.jaas.config`.
    public static func text(module: String, options: [(key: String, value: String)]) -> String {
        var text = "\(module) required"
        for (name, value) in options {
            let isWord = !name.isEmpty && name.unicodeScalars.allSatisfy(JAASTokens.isWordPart)
            text += " \(isWord ? name : quoted(name))=\(quoted(value))"
        }
        return text + ";"
    }

    private static func quoted(_ value: String) -> String {
        var text = "\""
        for scalar in value.unicodeScalars {
            switch scalar {
            case "\n": text += "\\n"
            case "\r": text += "\\r"
            case "\"", "\\": text += "\\\(scalar)"
            default: text.unicodeScalars.append(scalar)
            }
        }
        return text + "\""
    }

    private init(_ tokens: inout JAASTokens) throws(JAASError) {
        guard case .text(let module)? = try tokens.next() else {
            throw JAASError("it must begin with the name of a login module")
        }
        guard case .text(let flag)? = try tokens.next(),
            ["required", "requisite", "sufficient", "optional"].contains(flag.lowercased())
        else { throw JAASError("behind the login module must stand: required") }
        var options: [String: String] = [:]
        for number in 1... {
            guard let token = try tokens.next() else { throw JAASError("it must end with a semicolon") }
            if token == .symbol(";") { break }
            guard case .text(let name) = token, try tokens.next() == .symbol("="),
                case .text(let value)? = try tokens.next()
            else { throw JAASError("option number \(number) must be written as NAME=\"VALUE\"") }
            options[name] = value
            if name.hasPrefix(Self.userPrefix) {
                users[String(decoding: name.utf8.dropFirst(Self.userPrefix.count), as: UTF8.self)] = value
            }
        }
        self.module = module
        self.options = options
    }

    /// `username` and `password`: how this side authenticates at others.
    public var login: (user: String, password: String)? {
        guard let user = options["username"], !user.isEmpty, let password = options["password"],
            !password.isEmpty
        else { return nil }
        return (user, password)
    }

    /// `tokenauth="true"`: user and password are a delegation token (KIP-48).
    public var usesDelegationToken: Bool { options["tokenauth"]?.lowercased() == "true" }

    /// Whether the module is the one of a JDK for Kerberos.
    public var isForKerberos: Bool { module.hasSuffix(".Krb5LoginModule") }

    private static let userPrefix = "user_"
}

private struct JAASTokens {
    enum Token: Equatable {
        /// A word, or the text between quotes.
        case text(String)
        case symbol(Character)
    }

    private var rest: Substring.UnicodeScalarView

    init(_ text: String) { rest = text[...].unicodeScalars }

    mutating func next() throws(JAASError) -> Token? {
        try skipSpace()
        guard let first = rest.first else { return nil }
        if first == "\"" || first == "'" {
            rest.removeFirst()
            return .text(try takeQuoted(until: first))
        }
        if !Self.isWordPart(first) {
            rest.removeFirst()
            return .symbol(Character(first))
        }
        let word = rest.prefix(while: Self.isWordPart)
        rest = rest[word.endIndex...]
        return .text(String(word))
    }

    /// Consumes the next token if it is `symbol`.
    mutating func skip(_ symbol: Character) throws(JAASError) -> Bool {
        var ahead = self
        guard try ahead.next() == .symbol(symbol) else { return false }
        self = ahead
        return true
    }

    /// The line of the last character that was read from `text`.
    func lineNumber(in text: String) -> Int {
        1 + text.unicodeScalars[..<rest.startIndex].dropLast().count { $0 == "\n" }
    }

    static func isWordPart(_ scalar: Unicode.Scalar) -> Bool {
        scalar.properties.isAlphabetic || ("0"..."9").contains(scalar)
            || "._-$*".unicodeScalars.contains(scalar)
            || scalar.value >= 0xA0
    }

    private mutating func skipSpace() throws(JAASError) {
        while let first = rest.first {
            if first.value <= 0x20 {
                rest.removeFirst()
            } else if rest.starts(with: "//".unicodeScalars) {
                rest = rest.drop { $0 != "\n" && $0 != "\r" }
            } else if rest.starts(with: "/*".unicodeScalars) {
                rest = rest.dropFirst(2)
                while !rest.starts(with: "*/".unicodeScalars) {
                    if rest.popFirst() == nil { throw JAASError("a comment has no end") }
                }
                rest = rest.dropFirst(2)
            } else {
                return
            }
        }
    }

    private mutating func takeQuoted(until quote: Unicode.Scalar) throws(JAASError) -> String {
        var result = String.UnicodeScalarView()
        while let scalar = rest.popFirst() {
            if scalar == quote { return String(result) }
            if scalar == "\n" || scalar == "\r" { break }
            guard scalar == "\\" else {
                result.append(scalar)
                continue
            }
            guard let escaped = rest.popFirst() else { break }
            switch escaped {
            case "n": result.append("\n")
            case "t": result.append("\t")
            case "r": result.append("\r")
            case "f": result.append("\u{C}")
            case "b": result.append("\u{8}")
            case "a": result.append("\u{7}")
            case "v": result.append("\u{B}")
            case "0"..."7": result.append(takeOctal(from: escaped))
            default: result.append(escaped)
            }
        }
        throw JAASError("a value has no closing quote")
    }

    /// Up to three digits, the first of which was taken and decides about the third.
    private mutating func takeOctal(from first: Unicode.Scalar) -> Unicode.Scalar {
        var value = first.value - 0x30
        for _ in 0..<(first <= "3" ? 2 : 1) {
            guard let digit = rest.first, ("0"..."7").contains(digit) else { break }
            rest.removeFirst()
            value = value * 8 + digit.value - 0x30
        }
        return Unicode.Scalar(UInt8(truncatingIfNeeded: value))
    }
}

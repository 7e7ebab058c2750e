/// Turns a Kerberos principal into the name of a user (`sasl.kerberos.principal.to.local.rules`).
///
///     RULE:[2:$1@$0](.*@EXAMPLE.COM)s/@.*///L, DEFAULT
///
/// A rule applies to principals with that many components. It builds a text in which `$0` is the realm, and
/// goes on if the pattern in parentheses matches all of it. Then come the substitution and the change of the
/// letters. DEFAULT takes the first component of principals in the default realm.
public struct KerberosNameRules: Sendable {
    private enum Piece: Sendable {
        case text(String)
        case component(Int)
    }

    private struct Rule: Sendable {
        let componentCount: Int
        let format: [Piece]
        let condition: String?
        let substitution: (pattern: String, replacement: String, repeats: Bool)?
        let letters: Character?
    }

    /// Nil stands for DEFAULT.
    private let rules: [Rule?]

    /// Why rules cannot be read, or give a principal no name.
    public struct Failure: Error, CustomStringConvertible {
        public let description: String

        init(_ description: String) { self.description = description }
    }

    public init(_ texts: [String]) throws(Failure) {
        rules = try texts.map { text throws(Failure) in text == "DEFAULT" ? nil : try Self.rule(text) }
    }

    private static func rule(_ text: String) throws(Failure) -> Rule {
        let grammar = #"RULE:\[([0-9]+):([^\]]*)\](?:\(([^)]*)\))?(?:s/([^/]*)/([^/]*)/(g)?)?/?([LU])?"#
        let parts = (try? regex(grammar).wholeMatch(in: text))?.output.map { $0.substring.map(String.init) }
        guard let parts, let count = parts[1].flatMap({ Int($0) }) else {
            throw Failure(
                "\(text) is neither DEFAULT nor RULE:[COMPONENTS:FORMAT](MATCH)s/FROM/TO/[g][/L|/U];"
                    + " a rule cannot have commas, and MATCH no parentheses")
        }
        for case let pattern? in [parts[3], parts[4]] { _ = try regex(pattern) }
        return Rule(
            componentCount: count, format: try pieces(of: parts[2] ?? "", componentCount: count),
            condition: parts[3], substitution: parts[4].map { ($0, parts[5] ?? "", parts[6] != nil) },
            letters: parts[7]?.first)
    }

    private static func pieces(of format: String, componentCount: Int) throws(Failure) -> [Piece] {
        let parts = format.split(separator: "$", omittingEmptySubsequences: false)
        var pieces = [Piece.text(String(parts[0]))]
        for part in parts.dropFirst() {
            let digits = part.prefix { $0.isASCII && $0.isNumber }
            guard let index = Int(digits), index <= componentCount else {
                throw Failure("the format \(format) may only have $0 to $\(componentCount)")
            }
            pieces += [.component(index), .text(String(part[digits.endIndex...]))]
        }
        return pieces
    }

    /// As in Java: by scalars, so that it matches no equivalent spellings, and with classes for ASCII only.
    private static func regex(_ pattern: String) throws(Failure) -> Regex<AnyRegexOutput> {
        guard let regex = try? Regex(withLiteralsEscaped(pattern)) else {
            throw Failure("\(pattern) is no regular expression, or has a look-behind or \\p{java...}")
        }
        return regex.matchingSemantics(.unicodeScalar).asciiOnlyCharacterClasses().wordBoundaryKind(.simple)
    }

    /// Within brackets, Java takes a colon literally, and a hyphen after a class such as `\w`.
    private static func withLiteralsEscaped(_ pattern: String) -> String {
        var (result, rest, depth, followsClass) = ("", pattern[...], 0, false)
        while let character = rest.popFirst() {
            if depth > 0, character == ":" || character == "-" && followsClass { result += "\\" }
            result.append(character)
            followsClass = false
            if character == "\\", let escaped = rest.popFirst() {
                result.append(escaped)
                followsClass = "dDsSwW".contains(escaped)
                if escaped == "Q" {
                    let quoted = rest[..<(rest.firstRange(of: "\\E")?.lowerBound ?? rest.endIndex)]
                    result += quoted
                    rest = rest[quoted.endIndex...]
                }
            } else if character == "[" {
                depth += 1
            } else if character == "]", depth > 0 {
                depth -= 1
            }
        }
        return result
    }

    /// Whether one of the rules is DEFAULT, which needs the default realm.
    var hasDefault: Bool { rules.contains { $0 == nil } }
    var hasOnlyDefault: Bool { hasDefault && rules.allSatisfy { $0 == nil } }

    /// The user for `NAME@REALM` or `NAME/HOST@REALM`.
    public func user(for principal: String, defaultRealm: String?) throws(Failure) -> Principal {
        let halves = Self.split(principal, at: "@")
        let components = Self.split(halves[0], at: "/")
        guard halves.count == 2, components.count <= 2, !halves[1].unicodeScalars.contains("/") else {
            throw Failure("\(principal) is neither NAME@REALM nor NAME/HOST@REALM")
        }
        let realm = halves[1]
        for rule in rules {
            let name: String? =
                if let rule { try Self.apply(rule, to: [realm] + components) } else {
                    realm == defaultRealm ? components[0] : nil
                }
            guard let name else { continue }
            if name.isEmpty || name.unicodeScalars.contains(where: { $0 == "/" || $0 == "@" }) {
                throw Failure("a rule turns \(principal) into \"\(name)\", which is empty or has / or @")
            }
            return Principal(name: name)
        }
        let hint = defaultRealm.map { "is only for the realm \($0)" } ?? "needs default_realm in krb5.conf"
        throw Failure("no rule applies to \(principal)" + (hasDefault ? ", and DEFAULT \(hint)" : ""))
    }

    private static func split(_ text: String, at separator: Unicode.Scalar) -> [String] {
        text.unicodeScalars.split(separator: separator, omittingEmptySubsequences: false).map { String($0) }
    }

    /// - Parameter parts: the realm and the components.
    private static func apply(_ rule: Rule, to parts: [String]) throws(Failure) -> String? {
        guard parts.count - 1 == rule.componentCount else { return nil }
        var name = ""
        for piece in rule.format {
            switch piece {
            case .text(let text): name += text
            case .component(let index): name += parts[index]
            }
        }
        if let condition = rule.condition, name.wholeMatch(of: try regex(condition)) == nil { return nil }
        if let (pattern, replacement, repeats) = rule.substitution {
            let scalars = name.unicodeScalars
            var (result, position) = (String.UnicodeScalarView(), scalars.startIndex)
            for match in name.matches(of: try regex(pattern)).prefix(repeats ? .max : 1) {
                result += scalars[position..<match.range.lowerBound]
                result += JavaReplacement.filled(replacement, match).unicodeScalars
                position = match.range.upperBound
            }
            name = String(result) + String(scalars[position...])
        }
        return rule.letters == "L" ? name.lowercased() : rule.letters == "U" ? name.uppercased() : name
    }
}

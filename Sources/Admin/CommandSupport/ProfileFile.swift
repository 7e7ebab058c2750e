// The text of the file of profiles:
//
//   current = prod
//
//   # A comment has a line of its own, and begins with # or ;
//   [prod]
//   bootstrap.servers = kafka.example.com:9093
//   sasl.password = " a value in double quotes is a JSON string\n"
//
// Spaces around names and values do not count. Outside of quotes a backslash is an ordinary character.

import Base
internal import ClusterTools
package import DMQClient
internal import TextFormats

/// The client properties of one cluster, under a name.
package struct Profile {
    package static let addressName = "bootstrap.servers"
    package static let nameRule = "a name has up to 100 letters, digits, dots, dashes and underscores"

    package let name: String
    package var values: [String: String] = [:]

    package var properties: ClientProperties { ClientProperties(values) }

    /// The stored properties that would take precedence over a new login in `changes`.
    package static func namesReplaced(by changes: [String: String]) -> [String] {
        changes["sasl.jaas.config"] == nil ? [] : ["sasl.username", "sasl.password"]
    }

    func properties(below changes: [String: String]) -> ClientProperties {
        ClientProperties(values.filter { !Self.namesReplaced(by: changes).contains($0.key) })
    }

    /// Completion scripts pass names to a shell.
    package static func isName(_ text: String) -> Bool {
        (1...100).contains(text.utf8.count) && !text.hasPrefix("-")
            && text.allSatisfy { $0.isASCII && ($0.isLetter || $0.isNumber || "._-".contains($0)) }
    }

    /// The properties in the order of their names, without passwords, keys and tokens.
    package var shownValues: [(name: String, value: String)] {
        values.sorted { $0.key < $1.key }.map { name, value in
            // Certificates are public, although they look like keys.
            let isCertificate = value.hasPrefix("-----BEGIN CERTIFICATE") && !SecretText.isCredential(value)
            let isSecret =
                ClientProperties.secretNames.contains(name) || !isCertificate && SecretText.looksSecret(value)
            return (name, isSecret ? "(secret)" : value)
        }
    }
}

/// All profiles. A change keeps the comments and the order of the other lines.
package struct ProfileFile {
    private struct Line {
        /// Nil for a heading, a comment or an empty line.
        var name: String?
        var bytes: [UInt8] = []
    }

    private struct Section {
        var profile: Profile
        /// The number of the heading's line; 0 if it was not read from the file.
        var number = 0
        var lines: [Line] = []

        mutating func set(_ name: String, _ value: String?) {
            profile.values[name] = value
            let new =
                value.map { [Line(name: name, bytes: Array("\(name) = \(ProfileFile.text(of: $0))".utf8))] }
                ?? []
            if let index = lines.firstIndex(where: { $0.name == name }) {
                lines.replaceSubrange(index...index, with: new)
            } else {
                lines.insert(contentsOf: new, at: lines.lastIndex { !$0.bytes.isEmpty }.map { $0 + 1 } ?? 0)
            }
        }
    }

    private static let currentKey = "current"
    /// Names are searched one by one.
    private static let maximumProfileCount = 1000

    /// The first section has the lines before any heading.
    private var sections = [Section(profile: Profile(name: ""))]

    package var profiles: [Profile] { sections.dropFirst().map(\.profile) }

    package var currentName: String? {
        get { sections[0].profile.values[Self.currentKey].flatMap { $0.isEmpty ? nil : $0 } }
        set { sections[0].set(Self.currentKey, newValue) }
    }

    var bytes: [UInt8] { sections.flatMap(\.lines).flatMap { $0.bytes + [0x0A] } }

    package func profile(_ name: String) throws -> Profile { sections[try index(name)].profile }

    private func index(_ name: String) throws -> Int {
        if let index = sections.dropFirst().firstIndex(where: { $0.profile.name == name }) { return index }
        let near = nearestSpelling(to: name, among: profiles.map(\.name)).map { "did you mean \($0)?" }
        throw CommandFailure("there is no profile \(quotedText(name)); \(near ?? "see dmq profile list")")
    }

    // MARK: Changing

    package mutating func addProfile(_ name: String) throws {
        try checkNew(name)
        if sections.last?.lines.last?.bytes.isEmpty != true {
            sections[sections.count - 1].lines.append(Line())
        }
        sections.append(Section(profile: Profile(name: name), lines: [Line(bytes: Array("[\(name)]".utf8))]))
    }

    /// - Parameter value: nil removes the property.
    package mutating func setProperty(_ property: String, _ value: String?, of name: String) throws {
        sections[try index(name)].set(property, value)
    }

    package mutating func removeProfile(_ name: String) throws {
        sections.remove(at: try index(name))
        if currentName == name { currentName = nil }
    }

    private func checkNew(_ name: String) throws {
        guard Profile.isName(name) else { throw CommandFailure(Profile.nameRule) }
        if sections.contains(where: { $0.profile.name == name }) {
            throw CommandFailure("there is a profile \(name) already; change it with dmq profile set")
        }
        if sections.count > Self.maximumProfileCount {
            throw CommandFailure("there can be at most \(Self.maximumProfileCount) profiles")
        }
    }

    private static func text(of value: String) -> String {
        if value == withoutHiddenEnds(escapingControls(value)), value.utf8.first != UInt8(ascii: "\"") {
            return value
        }
        var json = JSONText()
        json.value(value)
        return json.text
    }

    // MARK: Reading

    init() {}

    /// Errors name a line by its number, and never quote it: it may be a password.
    init(parsing bytes: [UInt8], path: String) throws {
        var rest = TextEncoding.utf8(bytes)[...]
        var number = 0
        while !rest.isEmpty {
            let line = rest.prefix { $0 != 0x0A && $0 != 0x0D }
            rest = rest[line.endIndex...]
            rest = rest.dropFirst(rest.starts(with: [0x0D, 0x0A]) ? 2 : 1)
            number += 1
            do {
                try readLine(Array(line), number)
            } catch {
                throw CommandFailure("\(path), line \(number): \(error)")
            }
        }
        // Without an address the credentials would go to the default one.
        for section in sections.dropFirst() where section.profile.properties.bootstrapServers == nil {
            throw CommandFailure(
                "\(path), line \(section.number): the profile has no \(Profile.addressName)"
            )
        }
    }

    private mutating func readLine(_ bytes: [UInt8], _ number: Int) throws {
        if bytes.contains(0) { throw CommandFailure("it has zero bytes, so the file is damaged") }
        let text = withoutHiddenEnds(String(decoding: bytes, as: UTF8.self))
        let last = sections.count - 1
        if text.isEmpty || text.hasPrefix("#") || text.hasPrefix(";") {
            return sections[last].lines.append(Line(bytes: text.isEmpty ? [] : bytes))
        }
        if String(validating: bytes, as: UTF8.self) == nil {
            throw CommandFailure("this is not text in UTF-8; save the file in that encoding")
        }
        if text.hasPrefix("["), text.hasSuffix("]") {
            let name = withoutHiddenEnds(String(text.dropFirst().dropLast()))
            try checkNew(name)
            // The comments directly above a heading belong to its profile.
            let count = sections[last].lines.reversed().prefix { $0.name == nil && !$0.bytes.isEmpty }.count
            let lines = Array(sections[last].lines.suffix(count)) + [Line(bytes: bytes)]
            sections[last].lines.removeLast(count)
            return sections.append(Section(profile: Profile(name: name), number: number, lines: lines))
        }
        let (name, value) = try Self.property(text, isInProfile: last > 0)
        if last == 0, !value.isEmpty, !Profile.isName(value) { throw CommandFailure(Profile.nameRule) }
        if sections[last].profile.values.updateValue(value, forKey: name) != nil {
            throw CommandFailure("\(name) is set a second time")
        }
        sections[last].lines.append(Line(name: name, bytes: bytes))
    }

    private static func property(_ text: String, isInProfile: Bool) throws -> (String, String) {
        let parts = text.unicodeScalars.split(separator: "=", maxSplits: 1, omittingEmptySubsequences: false)
            .map { withoutHiddenEnds(String($0)) }
        guard parts.count == 2 else { throw CommandFailure("write [PROFILE] or NAME = VALUE") }
        let (name, value) = (parts[0], parts[1])
        if isInProfile == (name == currentKey) {
            throw CommandFailure("\(currentKey) belongs above the first [PROFILE], and properties below one")
        }
        if isInProfile, !ClientProperties.allKnown.contains(name) {
            let near = nearestSpelling(to: String(name.prefix(100)), among: ClientProperties.allKnown)
            throw CommandFailure(
                "dmq has no such client property" + (near.map { "; did you mean \($0)?" } ?? ""))
        }
        if value.utf8.first != UInt8(ascii: "\"") { return (name, value) }
        guard let quoted = OrderedJSON(parsing: Array(value.utf8))?.text else {
            throw CommandFailure("the value of \(name) begins with a quote, but is no JSON string")
        }
        return (name, quoted)
    }
}

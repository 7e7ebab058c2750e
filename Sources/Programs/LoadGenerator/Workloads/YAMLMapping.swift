import Base
import SystemIO
internal import TextFormats
internal import YAMLFormat

/// A YAML document that maps names to values, as workload and driver files do.
struct YAMLMapping {
    struct Entry {
        let key: String
        /// Nil for YAML's null, which leaves the default.
        let value: String?
        /// Whether it is a list or a mapping. No key that has an effect takes one.
        let isCollection: Bool
        /// Of the key, counted from 1.
        let line: Int
        /// Where the text of the value begins.
        let valueLine: Int
    }

    let path: String
    private(set) var entries: [Entry] = []

    /// - Parameter path: the name of the text in errors.
    init(_ bytes: [UInt8], path: String) throws(LoadError) {
        self.path = path
        guard !TextEncoding.utf8(bytes).isEmpty else { throw .input("\(path) is empty") }
        let root: YAMLNode?
        do { root = try YAMLReader.documents(in: bytes, limit: 1).first } catch {
            throw .input("\(origin(error.line)): \(error.problem)")
        }
        guard case .mapping(let pairs) = root?.content else {
            let cause = YAMLReader.misleadingSpace(in: bytes).map { "\(origin($0.line)): \($0.problem)" }
            throw .input(cause ?? "\(path) has no lines of the form NAME: VALUE")
        }
        for pair in pairs {
            // Otherwise the key would count as unknown, and its value would be ignored.
            if pair.key.unicodeScalars.contains(where: { $0 != " " && ($0.isSpace || $0.isInvisible) }) {
                let hint = typingHint(pair.key) ?? ""
                throw .input("\(origin(pair.line)): the key is \(quotedText(pair.key)); \(hint)")
            }
            var (value, isCollection) = (String?.none, false)
            switch pair.value.content {
            case .text(let text): value = Self.fillingPlaceholders(text, from: ProcessEnvironment.value)
            case .null: break
            case .list, .mapping: (value, isCollection) = ("", true)
            }
            entries.append(
                Entry(
                    key: pair.key, value: value, isCollection: isCollection, line: pair.line,
                    valueLine: pair.value.line))
        }
    }

    /// Replaces `${NAME}` and `${NAME:-default}`, as DataStax's fork does. Without a variable or a default
    /// the text stays, since it may be part of a password.
    static func fillingPlaceholders(_ text: String, from variable: (String) -> String?) -> String {
        var (result, rest) = ("", text[...])
        while let start = rest.firstRange(of: "${"), let end = rest[start.upperBound...].firstIndex(of: "}") {
            let inside = rest[start.upperBound..<end]
            let divider = inside.firstRange(of: ":-")
            let name = String(inside[..<(divider?.lowerBound ?? end)])
            let fallback = divider.map { inside[$0.upperBound...] } ?? rest[start.lowerBound...end]
            result += rest[..<start.lowerBound]
            result += variable(name) ?? variable(name.uppercased()) ?? String(fallback)
            rest = rest[end...].dropFirst()
        }
        return result + rest
    }

    func origin(_ line: Int) -> String { "\(path), line \(line)" }

    /// The single value of a key; nil if it is missing or null.
    func given(_ key: String) throws(LoadError) -> GivenValue? {
        guard let entry = entries.first(where: { $0.key == key && $0.value != nil }) else { return nil }
        return try given(entry)
    }

    func given(_ entry: Entry) throws(LoadError) -> GivenValue {
        if entry.isCollection {
            throw .input("\(origin(entry.line)): a list or a mapping stands where a single value belongs")
        }
        return GivenValue(entry.key, entry.value ?? "", origin: origin(entry.line))
    }

    /// The key of an entry, whatever its value is.
    func key(of entry: Entry) -> GivenValue { GivenValue(entry.key, "", origin: origin(entry.line)) }

    /// The properties in the value of an entry, each with its own line.
    func properties(_ entry: Entry) throws(LoadError) -> [GivenValue] {
        try given(entry).properties { origin(entry.valueLine + $0 - 1) }
    }
}

import Base
internal import TextFormats
internal import YAMLFormat

/// A YAML document that maps names to single values, as workload and driver files do.
struct YAMLMapping {
    struct Entry {
        let key: String
        /// Nil for YAML's null, which leaves the default.
        let value: String?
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
            throw .input("\(path) has no lines of the form NAME: VALUE")
        }
        for pair in pairs {
            let value: String?
            switch pair.value.content {
            case .text(let text): value = text
            case .null: value = nil
            case .list, .mapping:
                throw .input("\(origin(pair.line)): a list or a mapping stands where a single value belongs")
            }
            entries.append(Entry(key: pair.key, value: value, line: pair.line, valueLine: pair.value.line))
        }
    }

    func origin(_ line: Int) -> String { "\(path), line \(line)" }

    func given(_ entry: Entry) -> GivenValue {
        GivenValue(entry.key, entry.value ?? "", origin: origin(entry.line))
    }

    /// The properties in the value of an entry, each with its own line.
    func properties(_ entry: Entry) throws(LoadError) -> [GivenValue] {
        try given(entry).properties { origin(entry.valueLine + $0 - 1) }
    }
}

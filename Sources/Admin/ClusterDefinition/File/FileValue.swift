internal import Base
internal import CommandLineKit
internal import TextFormats
internal import YAMLFormat

/// A value of a file, with readers whose errors name its line and its key.
struct FileValue {
    let node: YAMLNode
    let key: String
    let origin: Origin

    init(_ node: YAMLNode, key: String, path: String, line: Int? = nil) {
        (self.node, self.key) = (node, key)
        origin = Origin(path: path, line: line ?? node.line)
    }

    func problem(_ text: String) -> FileProblem { FileProblem(origin, text) }

    /// Whether it is `null` or `~`.
    var isNull: Bool { if case .null(isWritten: true) = node.content { true } else { false } }
    var isAbsent: Bool { if case .null = node.content { true } else { false } }
    var isMapping: Bool { if case .mapping = node.content { true } else { false } }

    func text() throws(FileProblem) -> String {
        switch node.content {
        case .text(let text): return text
        case .null: throw problem("\(key) has no value")
        case .list, .mapping: throw problem("\(key) must be a single value")
        }
    }

    /// Text that is not empty, and fits into a request.
    func name() throws(FileProblem) -> String {
        let text = try text()
        guard (1...Int(Int16.max)).contains(text.utf8.count) else {
            throw problem("\(key) is \(text.isEmpty ? "empty" : "too long")")
        }
        return text
    }

    func integer(_ range: ClosedRange<Int>) throws(FileProblem) -> Int {
        let text = try text()
        if let number = Int(text), range.contains(number) { return number }
        throw problem(
            "\(key) cannot be \(quotedText(text)): write a whole number from \(range.lowerBound) to "
                + "\(range.upperBound)")
    }

    func flag() throws(FileProblem) -> Bool {
        try choice([("true", true), ("false", false), ("yes", true), ("no", false)])
    }

    func choice<Value>(_ choices: [(word: String, value: Value)]) throws(FileProblem) -> Value {
        let text = try text()
        if let found = choices.first(where: { $0.word.lowercased() == text.lowercased() }) {
            return found.value
        }
        let words = choices.map(\.word).joined(separator: ", ")
        throw problem("\(key) cannot be \(quotedText(text)): write one of \(words)")
    }

    /// The items of a list; none for a key without a value.
    func items() throws(FileProblem) -> [FileValue] {
        if isAbsent { return [] }
        guard case .list(let nodes) = node.content else {
            throw problem("\(key) must be a list, each of whose entries begins with \"- \"")
        }
        return nodes.map { FileValue($0, key: "an entry of \(key)", path: origin.path) }
    }

    /// The items of a list, or this single value.
    func oneOrMore() throws(FileProblem) -> [FileValue] {
        guard case .list = node.content else { return [self] }
        let items = try items()
        if items.isEmpty { throw problem("\(key) is empty") }
        return items
    }

    /// The values of a mapping; none for a key without a value.
    func entries() throws(FileProblem) -> [FileValue] {
        if isAbsent { return [] }
        guard case .mapping(let entries) = node.content else {
            throw problem("\(key) must consist of lines of the form KEY: VALUE")
        }
        return entries.map { FileValue($0.value, key: $0.key, path: origin.path, line: $0.line) }
    }

    /// Refuses a mapping with other keys. Those that begin with `x-` are places for anchors.
    func checkKeys(_ known: [String]) throws(FileProblem) {
        for entry in try entries() where !known.contains(entry.key) && !entry.key.hasPrefix("x-") {
            let hint =
                nearestSpelling(to: entry.key, among: known).map { "did you mean \($0)?" }
                ?? "the keys here are \(known.joined(separator: ", "))"
            throw entry.problem("the key \(quotedText(entry.key, isName: true)) is not known; \(hint)")
        }
    }

    /// Refuses keys without a value, for a mapping in which a default would mean something else.
    func checkValues(of keys: [String]? = nil) throws(FileProblem) {
        for entry in try entries() where entry.isAbsent && keys?.contains(entry.key) != false {
            throw entry.problem("\(entry.key) has no value")
        }
    }

    /// The value of a key of a mapping, unless it is missing or null.
    subscript(key: String) -> FileValue? {
        guard case .mapping(let entries) = node.content, let entry = entries.first(where: { $0.key == key })
        else { return nil }
        let value = FileValue(entry.value, key: key, path: origin.path, line: entry.line)
        return value.isAbsent ? nil : value
    }

    func required(_ key: String) throws(FileProblem) -> FileValue {
        guard let value = self[key] else { throw problem("\(self.key) has no \(key)") }
        return value
    }

    /// Applies a rule of the command line to this value.
    func checked<Value>(_ rule: () throws -> Value) throws(FileProblem) -> Value {
        do {
            return try rule()
        } catch let error as FileProblem {
            throw error
        } catch CommandLineError.badValue(let option, let value, let reason) {
            let subject = option.replacing("--", with: "")
            throw problem("\(subject) cannot be \(quotedText(value)): \(reason.replacing("--", with: ""))")
        } catch {
            throw problem("\(error)")
        }
    }
}

import Base
internal import TextFormats

/// A named value from a file or the command line. Its errors say where it was written.
struct GivenValue: Sendable {
    private static let maximumShownByteCount = 4096

    let name: String
    let text: String
    /// Such as `load.yaml, line 3` or `--set`.
    let origin: String

    /// Reads `NAME=VALUE`.
    init(pair: String, option: String) throws(LoadError) {
        guard let equals = pair.firstIndex(of: "="), equals != pair.startIndex else {
            throw .input("\(option): write NAME=VALUE")
        }
        self.init(String(pair[..<equals]), String(pair[pair.index(after: equals)...]), origin: option)
    }

    init(_ name: String, _ text: String, origin: String) {
        (self.name, self.text, self.origin) = (name, text, origin)
    }

    /// Java's clients ignore the spaces around a value too.
    var word: String { trimmingWhitespace(text) }

    func wrong(_ reason: String) -> LoadError {
        // The search for secrets in a whole file's text would take seconds.
        let isLong = text.utf8.count > Self.maximumShownByteCount
        let shown = isLong ? "a text of \(text.utf8.count) bytes" : quotedText(SecretText.shown(text))
        return .input("\(origin): \(name) is \(shown), but \(reason)")
    }

    func unknown(among known: [String]) -> LoadError {
        let hint = nearestSpelling(to: name, among: known).map { "did you mean \($0)?" }
        let all = "the keys are \(known.joined(separator: ", "))"
        return .input("\(origin): unknown key \(quotedText(name)); \(hint ?? all)")
    }

    /// The warning for a key that is not used. OpenMessaging ignores keys that it does not know, and its
    /// forks add their own.
    /// - Parameter foreign: keys of forks, which may resemble the `known` ones.
    /// - Throws: for what looks like a misspelling, because the run would measure something else.
    func ignored(known: [String], foreign: [String]) throws(LoadError) -> String {
        if foreign.contains(name) { return "\(origin): \(name) has no effect" }
        if nearestSpelling(to: name, among: known) != nil { throw unknown(among: known) }
        // A property that has lost its indentation becomes a key, and may have a password in it.
        let isWord =
            name.utf8.count <= 80 && name.allSatisfy { $0.isLetter || $0.isNumber || "._-".contains($0) }
        return "\(origin): \(isWord ? name : "an unknown key") has no effect"
    }

    func integer(_ range: ClosedRange<Int>) throws(LoadError) -> Int {
        // YAML 1.1 allows underscores between digits.
        if let number = Int(word.filter { $0 != "_" }), range.contains(number) { return number }
        throw wrong("it must be a whole number from \(range.lowerBound) to \(range.upperBound)")
    }

    func number(_ range: ClosedRange<Double>) throws(LoadError) -> Double {
        if let number = Double(word), range.contains(number) { return number }
        throw wrong("it must be a number from \(Int(range.lowerBound)) to \(Int(range.upperBound))")
    }

    func flag() throws(LoadError) -> Bool {
        if ["true", "yes", "on"].contains(word.lowercased()) { return true }
        if ["false", "no", "off"].contains(word.lowercased()) { return false }
        throw wrong("it must be true or false")
    }

    /// Reads the text as a Java properties file.
    /// - Parameter origin: where a line of the text, counted from 1, was written.
    func properties(origin: (Int) -> String) throws(LoadError) -> [GivenValue] {
        do {
            let parsed = try JavaProperties(parsing: Array(text.utf8), allowsRepetition: true)
            let values = parsed.valuesAsUTF8
            return parsed.entries.map { GivenValue($0.key, values[$0.key] ?? "", origin: origin($0.line)) }
        } catch {
            throw .input("\(origin(error.line)): \(error.reason)")
        }
    }

    func choice<Value>(_ choices: [(word: String, value: Value)]) throws(LoadError) -> Value {
        if let found = choices.first(where: { $0.word.lowercased() == word.lowercased() }) {
            return found.value
        }
        throw wrong("it must be one of \(choices.map(\.word).joined(separator: ", "))")
    }
}

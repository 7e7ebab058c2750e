/// A command line, read as leniently as JOpt Simple can: an option has one dash or two and may be
/// abbreviated, its value follows `=` or is the next word, and stray words are no error.
struct ToolArguments: Sendable {
    /// The options in the order of the command line.
    private(set) var options: [(name: String, value: String?)] = []
    /// The words that belong to no option.
    private(set) var words: [String] = []

    init(_ commandLine: [String], _ syntax: ToolSyntax) throws(ToolError) {
        var rest = commandLine[...]
        while let word = rest.popFirst(), word != "--" {
            guard Self.isOption(word) else {
                words.append(word)
                continue
            }
            var (name, value) = String(word.dropFirst(word.hasPrefix("--") ? 2 : 1)).pair()
            name = try syntax.option(name)
            if value == nil, syntax.values.contains(name) {
                value = rest.popFirst()
                if value == nil { throw .usage("--\(name) needs a value") }
            } else if value == nil, syntax.optionalValues.contains(name),
                rest.first.map(Self.isOption) == false
            {
                value = rest.popFirst()
            }
            options.append((name, value))
        }
        words += rest
    }

    private static func isOption(_ word: String) -> Bool { word.hasPrefix("-") && word != "-" }

    func has(_ name: String) -> Bool { options.contains { $0.name == name } }

    func texts(_ name: String) -> [String] { options.filter { $0.name == name }.compactMap(\.value) }

    func text(_ name: String) throws(ToolError) -> String? {
        let values = texts(name)
        if values.count > 1 { throw .usage("--\(name) can be given only once") }
        return values.first
    }

    func required(_ name: String) throws(ToolError) -> String {
        guard let value = try text(name) else { throw .usage("--\(name) is required") }
        return value
    }

    func integer<Number: FixedWidthInteger>(_ name: String) throws(ToolError) -> Number? {
        guard let text = try text(name) else { return nil }
        return try text.integer(for: "--" + name) as Number
    }

    /// The one of these options that is given.
    @discardableResult
    func one(of names: [String]) throws(ToolError) -> String {
        let given = names.filter(has)
        guard given.count == 1 else { throw .usage("give exactly one of \(ToolSyntax.list(names))") }
        return given[0]
    }

    /// Refuses an option together with any of the others.
    func forbid(_ name: String, with others: [String]) throws(ToolError) {
        if has(name), let other = others.first(where: has) {
            throw .usage("--\(name) cannot be used with --\(other)")
        }
    }

    /// Refuses an option unless one of the others is given too.
    func allow(_ name: String, onlyWith others: [String]) throws(ToolError) {
        if has(name), !others.contains(where: has) {
            throw .usage("--\(name) needs \(others.count > 1 ? "one of " : "")\(ToolSyntax.list(others))")
        }
    }
}

internal import SchemaFormat

/// Parses options, whose values are in Protobuf's text format.
enum OptionParser {
    /// Parses `option name = value;`.
    static func statement(_ tokens: inout Tokens) throws(SchemaError) -> Option {
        try tokens.expect("option")
        let option = try option(&tokens)
        try tokens.expect(";")
        return option
    }

    /// Parses `[name = value, name = value]`, if that follows.
    static func bracketed(_ tokens: inout Tokens) throws(SchemaError) -> [Option] {
        guard try tokens.accept("[") else { return [] }
        var options: [Option] = []
        repeat { options.append(try option(&tokens)) } while try tokens.accept(",")
        try tokens.expect("]")
        return options
    }

    private static func option(_ tokens: inout Tokens) throws(SchemaError) -> Option {
        let first = try key(&tokens, opening: "(", closing: ")")
        var path: [Option.Key] = []
        while try tokens.accept(".") { path.append(try key(&tokens, opening: "(", closing: ")")) }
        try tokens.expect("=")
        return Option(key: first, path: path, value: try value(&tokens, depth: path.count))
    }

    private static func key(_ tokens: inout Tokens, opening: String, closing: String) throws(SchemaError)
        -> Option.Key
    {
        guard try tokens.accept(opening) else { return Option.Key(name: try tokens.identifier()) }
        var name = try tokens.dottedName()
        // The content of a google.protobuf.Any has the URL of its type as its key.
        while try tokens.accept("/") { name += try "/" + tokens.dottedName() }
        try tokens.expect(closing)
        return Option.Key(name: name, isExtension: true)
    }

    private static func value(_ tokens: inout Tokens, depth: Int) throws(SchemaError) -> Option.Value {
        try tokens.place.checkNesting(depth, of: "the values of an option")
        guard try tokens.accept("[") else { return try item(&tokens, depth: depth) }
        var items: [Option.Value] = []
        while try !tokens.accept("]") {
            items.append(try item(&tokens, depth: depth))
            if tokens.text != "]" { try tokens.expect(",") }
        }
        return .list(items)
    }

    private static func item(_ tokens: inout Tokens, depth: Int) throws(SchemaError) -> Option.Value {
        if tokens.kind == .string { return .string(try tokens.string()) }
        if try tokens.accept("{") { return try message(&tokens, closing: "}", depth: depth) }
        if try tokens.accept("<") { return try message(&tokens, closing: ">", depth: depth) }
        let sign = try tokens.accept("-") ? "-" : ""
        if tokens.kind == .identifier { return .word(try sign + tokens.dottedName()) }
        guard Spelling.integer(tokens.text) != nil || Spelling.float(tokens.text) != nil else {
            throw tokens.unexpected("a value")
        }
        return .word(try sign + tokens.advance())
    }

    /// The values of a key that occurs several times become one list.
    private static func message(_ tokens: inout Tokens, closing: String, depth: Int) throws(SchemaError)
        -> Option.Value
    {
        var entries: [Option.Entry] = []
        while try !tokens.accept(closing) {
            let key = try key(&tokens, opening: "[", closing: "]")
            if !["{", "<", "["].contains(tokens.text) { try tokens.expect(":") }
            entries.append((key, try value(&tokens, depth: depth + 1)))
            if tokens.text == "," || tokens.text == ";" { try tokens.advance() }
        }
        let joined = entries.grouped(by: \.key.inValue).map { same -> Option.Entry in
            same.count == 1 ? same[0] : (same[0].key, .list(same.flatMap(\.value.items)))
        }
        return .message(joined)
    }
}

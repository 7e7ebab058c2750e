import JSONSchemaFormat
import SchemaFormat
import Testing

@Suite struct JSONSchemaLimitTests {
    private func expectLimit(
        _ words: String, at location: SourceLocation = #_sourceLocation, _ body: () throws -> Any?
    ) {
        let error = #expect(throws: SchemaError.self, sourceLocation: location) { _ = try body() }
        let reason = error?.description ?? ""
        #expect(error == .beyondLimit(reason), sourceLocation: location)
        #expect(reason.contains(words), sourceLocation: location)
    }

    private func repeated(_ text: String, _ count: Int) -> String { String(repeating: text, count: count) }

    @Test("schemas that would take too much memory or time are refused")
    func largeSchemas() {
        expectLimit("bytes") { try parse("{}" + repeated(" ", SchemaLimits.textByteCount)) }
        expectLimit("100 levels") { try parse(repeated("{'not':", 200)) }
        expectLimit("subschemas") { try parse("{'allOf':[\(list(100_000) { _ in "{}" })]}") }
        expectLimit("pattern has more") { try parse("{'pattern':'\(repeated("a", 20_000))'}") }
        expectLimit("steps") { try parse("{'pattern':'(?i)\(repeated("[a-\u{10FFFF}]", 300))'}") }
        expectLimit("steps") { try parse("{'allOf':[\(list(1000) { "{'pattern':'(?:ab){999}\($0)'}" })]}") }
        expectLimit("exponent") { try parse("{'minimum':1e99999999999999999999}") }
    }

    @Test("the deepest record fits a recursive schema, and a deeper one is refused")
    func deepRecords() throws {
        let schema = try parse("{'anyOf':[{'type':'null'},{'items':{'$ref':'#'}}]}")
        #expect(try violation(repeated("[", 100) + repeated("]", 100), of: schema) == nil)
        expectLimit("100 levels") { try violation(repeated("[", 101) + repeated("]", 101), of: schema) }
    }

    @Test("cycles and long chains of references end before the stack does")
    func chains() throws {
        let long = try chain(600, end: "{}") { "{'anyOf':[\($0),{'type':'null'}]}" }
        let dependent = try chain(600, end: "{}") { "{'dependencies':{'a':\($0)}}" }
        for schema in [try parse("{'$ref':'#'}"), long, dependent] {
            expectLimit("nested subschemas") { try violation("{'a':1}", of: schema) }
            expectLimit("nested subschemas") {
                try schema.incompatibilities(reading: schema, policy: .strict)
            }
        }
    }

    @Test("alternatives that multiply end a validation, and are compared once")
    func multiplyingAlternatives() throws {
        let schema = try chain(60, end: "{'type':'null'}") { "{'anyOf':[\($0),\($0)]}" }
        let other = try chain(60, end: "{'type':'string'}") { "{'anyOf':[\($0),\($0)]}" }
        expectLimit("steps") { try violation("1", of: schema) }
        #expect(try schema.incompatibilities(reading: other, policy: .strict) != [])
    }

    @Test(
        "a pattern pays for all that it reads",
        arguments: ["^(a+)+$", "a*[bc]", "a{15000}[bc]", #"(a+)\\1[bc]"#, "(?<=a{30000})[ab]"])
    func costlyPatterns(pattern: String) throws {
        let schema = try parse("{'pattern':'\(pattern)'}")
        expectLimit("for the pattern") {
            try violation("'\(repeated(repeated("a", 14_000) + "!", 2))'", of: schema)
        }
    }

    @Test("a long text matches an ordinary pattern, up to the memory for backtracking")
    func longTexts() throws {
        let record = "'\(repeated("a", 1_000_000))'"
        #expect(try violation(record, of: parse("{'pattern':'^[a-z]*$'}")) == nil)
        expectLimit("heap limit") { try violation(record, of: parse("{'pattern':'^(a|b)*$'}")) }
    }

    @Test("small records can meet many alternatives, and a pattern without an anchor")
    func smallRecords() throws {
        let countries = try parse("{'items':{'oneOf':[\(list(250) { "{'const':'\($0)'}" })]}}")
        #expect(try violation("[\(list(250) { "'\($0)'" })]", of: countries) == nil)
        #expect(try violation("'\(repeated("x", 300)) a@b'", of: parse(#"{'pattern':'\\S+@\\S+'}"#)) == nil)
    }

    @Test(
        "a valid pattern that PCRE2 cannot match fails only when it is used",
        arguments: [
            #"\\p{InCyrillic}"#, #"[^\\uD800-\\uDFFF]"#, ".{1,100000}", "([a-z]|1){1,40000}", "(?<=a+)b",
        ])
    func unmatchablePatterns(pattern: String) throws {
        let schema = try parse("{'pattern':'\(pattern)'}")
        #expect(try schema.incompatibilities(reading: schema, policy: .strict) == [])
        expectLimit("cannot be checked") { try violation("'a'", of: schema) }
    }

    @Test("large enums and unique items stay within the linear budget")
    func largeSets() throws {
        let values = list(10_000) { "[\($0)]" }
        let schema = try parse("{'uniqueItems':true,'items':{'enum':[\(values)]}}")
        #expect(try violation("[\(values)]", of: schema) == nil)
        #expect(try schema.incompatibilities(reading: schema, policy: .strict) == [])
    }

    @Test("many alternatives are compared in linear time if they keep their order")
    func manyAlternatives() throws {
        let writer = try parse("{'oneOf':[\(list(2000) { "{'const':\($0)}" })]}")
        let longer = try parse("{'oneOf':[\(list(2001) { "{'const':\($0 - 1)}" })]}")
        let reversed = try parse("{'oneOf':[\(list(2000) { "{'const':\(1999 - $0)}" })]}")
        #expect(try longer.incompatibilities(reading: writer, policy: .strict) == [])
        expectLimit("steps") { try reversed.incompatibilities(reading: writer, policy: .strict) }
    }

    @Test("the list of reasons is cut off")
    func manyReasons() throws {
        let reader = try parse("{'properties':{\(list(50) { "'p\($0)':false" })}}")
        let found = try reader.incompatibilities(reading: parse("{'type':'object'}"), policy: .strict)
        #expect(found.count == SchemaLimits.incompatibilityCount)
    }
}

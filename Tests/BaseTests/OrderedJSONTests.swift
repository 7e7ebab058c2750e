import Testing
import TextFormats

@Suite struct OrderedJSONTests {
    private func parse(_ text: String, allowsComments: Bool = false) throws(JSONError) -> OrderedJSON {
        try OrderedJSON.parse(Array(text.utf8), maximumDepth: 4, allowsComments: allowsComments)
    }

    @Test("printing keeps the order of keys and the digits of numbers")
    func printing() throws {
        let json = try parse(
            #"{ "b": [1.50, -0, 1e999, 18446744073709551616], "a": [null, true, "\u00e9\n"] }"#)
        #expect(json.printed == #"{"b":[1.50,-0,1e999,18446744073709551616],"a":[null,true,"é\n"]}"#)
    }

    @Test("keys are sorted at all levels, by UTF-16 as in Java")
    func sorting() throws {
        let json = try parse(#"{"ａ":[{"b":1,"a":2},0],"😀":1,"z":2}"#)
        #expect(json.withSortedKeys.printed == #"{"z":2,"😀":1,"ａ":[{"a":2,"b":1},0]}"#)
    }

    @Test("a value is read only as what it is")
    func accessors() throws {
        let values = try #require(try parse(#"[7, 7.0, "7", true, null]"#).array)
        #expect(values.map(\.integer) == [7, nil, nil, nil, nil])
        #expect(values.map(\.double) == [7, 7, nil, nil, nil])
        #expect(values.map(\.text) == [nil, nil, "7", nil, nil])
        #expect(values.map(\.boolean) == [nil, nil, nil, true, nil])
        #expect(values.map(\.isNull) == [false, false, false, false, true])
    }

    @Test(
        "small and large objects compare keys by their bytes, and refuse one twice",
        arguments: [0, 14, 15, 99])
    func keys(count: Int) {
        let keys: [String] = ["\u{E9}", "e\u{301}"] + (0..<count).map(String.init)
        var fields = OrderedFields()
        for (index, key) in keys.enumerated() { fields.add(.number("\(index)"), named: key) }
        for (index, key) in keys.enumerated() {
            let isAdded = fields.add(.null, named: key)
            #expect(!isAdded)
            #expect(fields[key]?.integer == Int64(index))
        }
        #expect(fields["absent"] == nil)
    }

    @Test("comments are white space only on request")
    func comments() throws {
        let text = "/* a */ [1, // b\n \"/* c */\"] // d"
        #expect(try parse(text, allowsComments: true).printed == #"[1,"/* c */"]"#)
        #expect(throws: JSONError.self) { try parse(text) }
    }

    @Test(
        "malformed text is refused",
        arguments: ["", "01", "1.", "[1,]", "1 2", #"{"a":1,"a":1}"#, #""\ud800""#])
    func malformed(text: String) { #expect(throws: JSONError.self) { try parse(text) } }

    @Test("nesting is refused beyond the limit")
    func depth() throws {
        #expect(try parse("[[[1]]]").printed == "[[[1]]]")
        let error = #expect(throws: JSONError.self) { try parse("[[[[1]]]]") }
        #expect(error?.exceededDepth == 4)
    }
}

import JSONSchemaFormat
import SchemaFormat
import Testing

@Suite struct JSONSchemaTextTests {
    static let malformed: [(schema: String, message: String)] = [
        ("{'a':}", "the schema is not JSON: unexpected '}' in line 1, column 6"),
        ("'string'", "#: expected a schema"),
        ("{'properties':{'a':{'type':'int'}}}", "#/properties/a/type: expected one of null, boolean"),
        ("{'type':[]}", "#/type: expected at least one type"),
        ("{'properties':[]}", "#/properties: expected an object, found []"),
        ("{'definitions':{'a':{'required':true}}}", "#/definitions/a/required: expected an array of"),
        ("{'anyOf':[{},1]}", "#/anyOf/1: expected a schema"),
        ("{'oneOf':[]}", "#/oneOf: expected at least one schema"),
        ("{'enum':'a'}", "#/enum: expected an array"),
        ("{'title':1}", "#/title: expected a string"),
        ("{'uniqueItems':1}", "#/uniqueItems: expected true or false"),
        ("{'minLength':-1}", "#/minLength: expected an integer"),
        ("{'maxItems':1.5}", "#/maxItems: expected an integer"),
        ("{'exclusiveMinimum':true}", "#/exclusiveMinimum: expected a number"),
        ("{'multipleOf':0}", "#/multipleOf: expected a number above 0"),
        ("{'multipleOf':1.0000000000000000000000000000000000001}", "#/multipleOf: expected at most 37"),
        ("{\(draft2020),'items':[]}", "#/items: expected one schema"),
        ("{'pattern':'('}", "#/pattern: the pattern '(' cannot be used: missing closing parenthesis"),
        ("{'pattern':'a(?R)'}", "#/pattern: the pattern 'a(?R)' cannot be used: '(?R' is not supported"),
        ("{'$schema':'http://json-schema.org/draft-03/schema'}", "#/$schema: expected the address of"),
        ("{'$ref':'#/definitions/a'}", "#/$ref: there is nothing at '#/definitions/a'"),
        ("{'$ref':'customer.json'}", "#/$ref: 'customer.json' is not among the schema"),
    ]

    @Test("a malformed schema is refused with its place", arguments: malformed)
    func refusal(text: String, message: String) throws {
        let error = try #require(throws: SchemaError.self) { try parse(text) }
        #expect(error.description.hasPrefix(json(message)))
    }

    @Test("the canonical form keeps the order of keys, and the normalized form sorts them")
    func forms() throws {
        let schema = try parse("{ 'x': {'b': 1, 'a': null},\n 'required': ['b', 'a'] }")
        #expect(schema.text(.canonical) == json("{'x':{'b':1,'a':null},'required':['b','a']}"))
        #expect(schema.text(.normalized) == json("{'required':['b','a'],'x':{'a':null,'b':1}}"))
    }

    @Test(
        "numbers and escapes are spelled as in Java",
        arguments: [
            ("1.50", "1.50"), ("100", "100"), ("1e3", "1E+3"), ("-12.5e3", "-1.25E+4"), ("15e-1", "1.5"),
            ("-0.0", "0.0"), ("0.000001", "0.000001"), ("0.0000001", "1E-7"),
            (#"'\u001f\/\u00e9\n\u007f'"#, "'\\u001F/é\\n\u{7F}'"),
        ])
    func spelling(written: String, printed: String) throws {
        #expect(try parse("{'default':\(written)}").text(.canonical) == json("{'default':\(printed)}"))
    }

    @Test(
        "a reference is found by its name, its resolved name and its identifier",
        arguments: ["parts/b.json", "./parts/b.json", "app://shop/parts/b.json", "urn:b"])
    func references(address: String) throws {
        let schema = try parse(
            "{'$id':'app://shop/a.json','items':{'$ref':'\(address)#/definitions/n'}}",
            references: [
                "c.json": "{'maximum':1}",
                "parts/b.json": "{'$id':'urn:b','definitions':{'n':{'$ref':'c.json'}}}",
            ])
        #expect(try violation("[1,2]", of: schema) == "the value at #/1 is above 1 (schema: c.json#/maximum)")
    }

    @Test("the dialect of another tool is read as draft 7, unless it is meant as a meta-schema")
    func dialects() throws {
        let text = "{'$schema':'urn:tool','if':true,'then':false}"
        #expect(try violation("1", of: parse(text)) != nil)
        #expect(throws: SchemaError.self) { try parse(text, references: ["urn:tool": "{}"]) }
    }
}

import JSONSchemaFormat
import SchemaFormat
import Testing
import TextFormats

@Suite struct JSONValidationTests {
    static let keywords: [(schema: String, valid: String, invalid: String)] = [
        ("{'type':['integer','null']}", "1.0", "1.5"),
        ("{\(draft4),'type':'integer'}", "-1", "1.0"),
        ("{'maximum':9007199254740992}", "9007199254740992.0", "9007199254740993"),
        ("{'minimum':-1.5}", "-15e-1", "-1.50000000000000000001"),
        ("{'exclusiveMinimum':0}", "1e-999", "-0.0"),
        ("{'exclusiveMaximum':1e400}", "9e399", "10e399"),
        ("{\(draft4),'maximum':3,'exclusiveMaximum':true}", "2.9", "3"),
        ("{'multipleOf':0.01}", "19.99", "19.991"),
        ("{'multipleOf':8192}", "1e2000000000", "1e12"),
        ("{'maxLength':1}", "'😀'", #"'e\u0301'"#),
        ("{'minLength':2,'format':'email'}", "'ab'", "'é'"),
        ("{'enum':['é']}", #"'\u00e9'"#, #"'e\u0301'"#),
        ("{'const':{'a':1,'b':[0]}}", "{'b':[-0.0],'a':10e-1}", "{'a':true,'b':[0]}"),
        ("{'const':1,'enum':[1,2]}", "1", "2"),
        ("{'uniqueItems':true}", "[[[],1],[[1]],0,false,'0',null]", "[{'a':1,'b':2},{'b':2.0,'a':1}]"),
        ("{'minItems':1}", "[1]", "[]"),
        ("{'items':[{}],'additionalItems':false}", "[1]", "[1,2]"),
        ("{\(draft2020),'prefixItems':[{}],'items':{'const':2}}", "[1,2]", "[2,1]"),
        ("{'contains':{'const':1},'maxContains':1}", "[1,1]", "[2]"),
        ("{\(draft2019),'contains':{'const':1},'minContains':0,'maxContains':1}", "[]", "[1,1]"),
        ("{'required':['a']}", "{'a':null}", "{'b':1}"),
        ("{'maxProperties':1}", "{'a':1}", "{'a':1,'b':1}"),
        ("{'patternProperties':{'^x':{}},'additionalProperties':false}", "{'xa':1}", "{'ax':1}"),
        ("{'properties':{'x':{}},'patternProperties':{'x':{'const':1}}}", "{'x':1}", "{'x':2}"),
        ("{'propertyNames':{'maxLength':1}}", "{'a':1}", "{'ab':1}"),
        ("{'dependencies':{'a':['b']}}", "{'b':1}", "{'a':1}"),
        ("{\(draft2019),'dependentSchemas':{'a':false}}", "{'b':1}", "{'a':1}"),
        ("{'allOf':[{'minimum':1},{'maximum':2}]}", "2", "3"),
        ("{'anyOf':[{'const':1},{'const':2}]}", "2", "3"),
        ("{'oneOf':[{'minimum':1},{'maximum':2}]}", "3", "2"),
        ("{'not':{'const':1}}", "2", "1"),
        ("{'if':{'minimum':5},'then':{'const':6},'else':{'const':1}}", "6", "2"),
        ("{\(draft6),'if':true,'then':false,'const':1}", "1", "2"),
        (
            "{\(draft2019),'anyOf':[{},{'properties':{'a':{'const':1}}}],'unevaluatedProperties':false}",
            "{'a':1}", "{'a':2}"
        ),
        ("{\(draft2019),'items':[{'items':{}}],'unevaluatedItems':false}", "[[1,2]]", "[[1,2],3]"),
        ("{\(draft2019),'items':{},'allOf':[{'unevaluatedItems':false}],'unevaluatedItems':{}}", "[]", "[1]"),
        ("{\(draft2020),'contains':{'const':1},'unevaluatedItems':false}", "[1,1]", "[1,2]"),
        ("{'type':'array','items':{'$ref':'#'}}", "[[[]]]", "[[1]]"),
        ("{'$ref':'#/x/a~1~0%20/1','x':{'a/~ ':[0,{'const':1}]},'const':2}", "1", "2"),
        ("{'$ref':'#/$defs/a','definitions':{'a':{'const':1}}}", "1", "2"),
        ("{'$ref':'#one','definitions':{'a':{'$id':'#one','const':1}}}", "1", "2"),
        ("{\(draft2019),'$ref':'#n','maximum':1,'$defs':{'a':{'$anchor':'n'}}}", "1", "2"),
        ("{'$id':'app://x/a/b','not':{'$ref':'../c'},'items':{'$id':'/c','const':2}}", "1", "2"),
    ]

    @Test("each keyword accepts and refuses as its draft says", arguments: keywords)
    func keyword(text: String, valid: String, invalid: String) throws {
        let schema = try parse(text)
        #expect(try violation(valid, of: schema) == nil)
        #expect(try violation(invalid, of: schema) != nil)
    }

    static let patterns: [(pattern: String, found: String, missed: String)] = [
        ("b+", "abc", "ac"),
        (#"^\p{Alnum}[\P{Digit}-]$"#, "1a", "a1"),
        (#"^\p{IsLatin}\p{IsLetter}$"#, "éя", "яé"),
        ("^a$", "a", #"a\n"#),
        ("^.$", "😀", "ab"),
        (#"^\d$"#, "7", #"\u0667"#),
        (#"^\s\S$"#, #"\u00a0a"#, #"\u00a0\ufeff"#),
        (#"^[\s][\S]$"#, #"\u2003é"#, #"\u2003\u2003"#),
        (#"^[\w-.]+[+-\d]$"#, "a-b.-", "a,"),
        ("^[[:a]$", "[", "b"),
        (#"^[^]\v$"#, #"\n\u000b"#, #"\n\n"#),
        (#"^\u00e9\ud83d\ude00\u{41}$"#, "é😀A", "éA"),
        (#"^\p{Letter}\P{Lu}$"#, "Éé", "ÉÉ"),
        (#"^(?=.*\d)(?<x>.)\1"#, "aa1", "ab1"),
        (#"(?i)^\Q[a.\E$"#, "[A.", "[Ab"),
        (#"a\x00b"#, #"a\u0000b"#, "a"),
    ]

    @Test("patterns have the meaning of ECMA-262", arguments: patterns)
    func pattern(pattern: String, found: String, missed: String) throws {
        let schema = try parse("{'pattern':\(OrderedJSON.text(pattern).printed)}")
        #expect(try violation("'\(found)'", of: schema) == nil)
        #expect(try violation("'\(missed)'", of: schema) != nil)
    }

    @Test(
        "a dynamic reference leads to the outermost anchor",
        arguments: [
            ("\(draft2019),'$recursiveAnchor':true", "'$recursiveRef':'#'"),
            ("\(draft2020),'$dynamicAnchor':'n'", "'$dynamicRef':'#n'"),
        ])
    func dynamicReference(head: String, link: String) throws {
        let schema = try parse(
            "{\(head),'$ref':'list','maxItems':1}", references: ["list": "{\(head),'items':{\(link)}}"])
        #expect(try violation("[[1]]", of: schema) == nil)
        #expect(try violation("[[1,2]]", of: schema) != nil)
    }

    @Test("a violation has its places in the record and in the schema, also within a nullable field")
    func message() throws {
        let schema = try parse(
            "{'properties':{'a/b':{'oneOf':[{'type':'null'},{'items':{'type':'integer'}}]}}}")
        let expected = """
            the value at #/a~1b/1 is a string, but must be an integer \
            (schema: #/properties/a~1b/oneOf/1/items/type)
            """
        #expect(try violation("{'a/b':[1,'x']}", of: schema) == expected)
        #expect(try violation("{} x", of: schema)?.hasPrefix("the payload is not JSON") == true)
    }

    @Test("decoding needs only JSON, and encoding needs a valid value")
    func coding() throws {
        let schema = try parse("{'title':'Price','type':'number'}")
        let (payload, broken) = (Array("[ 1.50,\n true ]".utf8), Array("[1,".utf8))
        var output = JSONText()
        try schema.decode(payload.span.bytes, into: &output)
        let name = schema.recordName(of: payload.span.bytes)
        #expect(output.text == "[1.50,true]")
        #expect(name == "Price")
        #expect(throws: SchemaError.self) { try schema.decode(broken.span.bytes, into: &output) }
        #expect(try schema.encode(.number("1.50"), message: nil) == Array("1.50".utf8))
        #expect(throws: SchemaError.self) { try schema.encode(.null, message: nil) }
    }
}

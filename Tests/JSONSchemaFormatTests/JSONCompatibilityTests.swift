import JSONSchemaFormat
import SchemaFormat
import Testing

private let text = "{'type':'string'}"
private let number = "{'type':'number'}"
private let null = "{'type':'null'}"
private let object = "{'type':'object'}"
private let closed = "'additionalProperties':false"
private let note = "'properties':{'note':\(text)}"

@Suite struct JSONCompatibilityTests {
    private func reasons(from writer: String, to reader: String, _ policy: CompatibilityPolicy = .strict)
        throws -> [Incompatibility]
    {
        try parse(reader).incompatibilities(reading: parse(writer), policy: policy)
    }

    static let narrowings: [(loose: String, tight: String, rule: String)] = [
        ("{}", text, "TYPE_CHANGED"),
        (text, "false", "TYPE_CHANGED"),
        ("{'type':['string','null']}", text, "TYPE_CHANGED"),
        (text, "{'type':'string','enum':['a']}", "TYPE_CHANGED"),
        (number, "{'type':'integer'}", "TYPE_NARROWED"),
        (number, "{'maximum':7}", "MAXIMUM_ADDED"),
        ("{'minimum':7}", "{'minimum':7.00000000000000000001}", "MINIMUM_INCREASED"),
        ("{'exclusiveMaximum':8}", "{'exclusiveMaximum':7}", "EXCLUSIVE_MAXIMUM_DECREASED"),
        ("{'multipleOf':0.1}", "{'multipleOf':0.3}", "MULTIPLE_OF_EXPANDED"),
        ("{'maxLength':8}", "{'maxLength':7}", "MAX_LENGTH_DECREASED"),
        (text, "{'pattern':'a'}", "PATTERN_ADDED"),
        ("{'enum':[1,2]}", "{'const':1.0}", "ENUM_ARRAY_NARROWED"),
        ("{'not':{'const':1}}", "{'not':{'enum':[1,2]}}", "NOT_TYPE_EXTENDED"),
        ("{\(note)}", "{\(note),'required':['note']}", "REQUIRED_ATTRIBUTE_ADDED"),
        (object, "{\(note),'required':['note']}", "REQUIRED_PROPERTY_ADDED_TO_OPEN_CONTENT_MODEL"),
        (object, "{'minProperties':1}", "MIN_PROPERTIES_ADDED"),
        ("{'dependencies':{'a':['b']}}", "{'dependencies':{'a':['b','c']}}", "DEPENDENCY_ARRAY_EXTENDED"),
        (object, "{'dependencies':{'a':false}}", "DEPENDENCY_SCHEMA_ADDED"),
        ("{'dependencies':{'a':{}}}", "{'dependencies':{'a':false}}", "TYPE_CHANGED"),
        ("{'type':'array'}", "{'items':\(text)}", "SCHEMA_ADDED"),
        ("{'type':'array'}", "{'uniqueItems':true}", "UNIQUE_ITEMS_ADDED"),
        ("{'items':[{}]}", "{'items':[{},\(text)]}", "ITEM_ADDED_TO_OPEN_CONTENT_MODEL"),
        ("{'items':[{}]}", "{'items':[{}],'additionalItems':false}", "ADDITIONAL_ITEMS_REMOVED"),
        (
            "{'items':[{}],'additionalItems':false}", "{'items':false}",
            "ITEM_REMOVED_FROM_CLOSED_CONTENT_MODEL"
        ),
        ("{'type':['null','string','array']}", "{'type':['string','null']}", "SUM_TYPE_NARROWED"),
        ("{'anyOf':[\(text),\(null)]}", "{'oneOf':[\(null),\(text)]}", "COMBINED_TYPE_CHANGED"),
        ("{'type':'string','const':'a'}", "{'type':'string','const':'a','if':{}}", "PRODUCT_TYPE_EXTENDED"),
    ]

    @Test("a reader may be looser than the writer, but not tighter", arguments: narrowings)
    func narrowing(loose: String, tight: String, rule: String) throws {
        for policy in [CompatibilityPolicy.strict, .lenient] {
            #expect(try reasons(from: loose, to: tight, policy).map(\.rule) == [rule])
            #expect(try reasons(from: tight, to: loose, policy) == [])
            #expect(try reasons(from: tight, to: tight, policy) == [])
        }
    }

    static let waived: [(writer: String, reader: String, rule: String)] = [
        (object, "{\(note)}", "OPTIONAL_PROPERTY_ADDED_TO_OPEN_CONTENT_MODEL"),
        ("{\(note),\(closed)}", "{\(closed)}", "PROPERTY_REMOVED_FROM_CLOSED_CONTENT_MODEL"),
        (object, "{\(closed)}", "ADDITIONAL_PROPERTIES_REMOVED"),
        (object, "{\(draft2020),'unevaluatedProperties':\(text)}", "UNEVALUATED_PROPERTIES_NARROWED"),
    ]

    @Test(
        "the lenient policy lets optional properties come and go, and the remedy says so", arguments: waived)
    func leniency(writer: String, reader: String, rule: String) throws {
        let found = try reasons(from: writer, to: reader)
        #expect(found.map(\.rule) == [rule])
        #expect(found.first?.remedy.contains(json("{'compatibilityPolicy': 'LENIENT'}")) == true)
        #expect(try reasons(from: writer, to: reader, .lenient) == [])
        #expect(try reasons(from: reader, to: writer) == [])
    }

    static let conflicts: [(writer: String, reader: String, rule: String)] = [
        ("{'enum':[1,2]}", "{'enum':[2,3]}", "ENUM_ARRAY_CHANGED"),
        ("{'pattern':'a'}", "{'pattern':'b'}", "PATTERN_CHANGED"),
        ("{'multipleOf':4}", "{'multipleOf':6}", "MULTIPLE_OF_CHANGED"),
        ("{'additionalProperties':\(text)}", "{'additionalProperties':\(null)}", "TYPE_CHANGED"),
        ("{\(closed)}", "{\(note),'required':['note']}", "REQUIRED_PROPERTY_ADDED_TO_UNOPEN_CONTENT_MODEL"),
        (
            "{'additionalProperties':\(null)}", "{\(note)}",
            "PROPERTY_ADDED_NOT_COVERED_BY_PARTIALLY_OPEN_CONTENT_MODEL"
        ),
        (
            "{\(note)}", "{'patternProperties':{'^n':\(null)}}",
            "PROPERTY_REMOVED_NOT_COVERED_BY_PARTIALLY_OPEN_CONTENT_MODEL"
        ),
        (
            "{'items':\(null)}", "{'items':[\(text)]}",
            "ITEM_ADDED_NOT_COVERED_BY_PARTIALLY_OPEN_CONTENT_MODEL"
        ),
        (
            "{'allOf':[\(number),{'minimum':1}]}", "{'oneOf':[\(number),{'minimum':1}]}",
            "COMBINED_TYPE_CHANGED"
        ),
    ]

    @Test("no policy accepts a conflict", arguments: conflicts)
    func conflict(writer: String, reader: String, rule: String) throws {
        #expect(try reasons(from: writer, to: reader, .lenient).last?.rule == rule)
    }

    static let harmless: [(writer: String, reader: String)] = [
        (object, "{'properties':{'note':{'title':'Note'}}}"),
        ("{\(closed)}", "{'properties':{'n':{'type':'number','default':0}},'required':['n']}"),
        ("{'additionalProperties':\(text)}", "{\(note)}"),
        ("{'type':'string','enum':['a']}", "{'oneOf':[\(null),{'type':'string','enum':['a']}]}"),
        ("{'anyOf':[{'const':1},{'const':2}]}", "{'anyOf':[{'enum':[1,2]},{'const':1}]}"),
        ("{'anyOf':[\(text),\(null),\(text)]}", "{'anyOf':[\(null),\(text)]}"),
        ("{'minimum':1,'maximum':2}", "{'allOf':[{'minimum':1},{'maximum':2}]}"),
        (text, "{'$ref':'#/definitions/a','definitions':{'a':\(text)}}"),
        ("{'type':'string','connect.type':'bytes'}", "{'type':'number','connect.type':'bytes'}"),
    ]

    @Test("harmless changes are accepted", arguments: harmless)
    func accepted(writer: String, reader: String) throws {
        #expect(try reasons(from: writer, to: reader) == [])
    }

    @Test("a property that is added within an alternative is named")
    func withinAlternative() throws {
        let found = try reasons(from: "{'oneOf':[\(null),\(object)]}", to: "{'oneOf':[\(null),{\(note)}]}")
        #expect(found.map(\.path) == ["#", "#/oneOf/1/properties/note"])
        #expect(found.first?.rule == "COMBINED_TYPE_SUBSCHEMAS_CHANGED")
        #expect(found.last?.problem.hasPrefix(json("Only the reader lists 'note'.")) == true)
    }

    @Test("what was assumed within a failed alternative of a recursive schema is checked again")
    func recursion() throws {
        func schema(limit: Int) -> String {
            """
            {'properties':{'x':{'anyOf':[{'$ref':'#/a'},true]},'y':{'$ref':'#/b'}},
            'a':{'items':{'$ref':'#/b'},'maxItems':\(limit)},'b':{'items':{'$ref':'#/a'}}}
            """
        }
        let writer = schema(limit: 2).replacing(",true", with: "")
        #expect(try reasons(from: writer, to: schema(limit: 3)) == [])
        #expect(try reasons(from: writer, to: schema(limit: 1)).map(\.path) == ["#/a/maxItems"])
    }
}

import SchemaFormat
import Schemas
import Testing

@Suite struct SchemaDefaultTests {
    private static let inner = record("a:int", "b:int:1", name: "I")

    private func avro(_ type: String, _ value: String) -> String {
        doubleQuoted("{'type':'record','name':'R','fields':[{'name':'f','type':\(type),'default':\(value)}]}")
    }

    @Test(arguments: [
        ("'string'", "null", "''"), ("'int'", "2147483648", "-1"), ("'long'", "1.0", "2147483648"),
        ("'boolean'", "'true'", "true"), ("'double'", "'x'", "'NaN'"), ("['null','int']", "'null'", "1"),
        ("{'type':'int','logicalType':'date'}", "'2026-01-31'", "0"),
        ("{'type':'array','items':'int'}", "[1,null]", "[1]"),
        ("{'type':'map','values':'bytes'}", "{'a':0}", "{'a':''}"), (inner, "{'b':1}", "{'a':1}"),
        ("['null','R']", "{}", "null"),
    ])
    func avroRefusesADefaultOfAWrongType(type: String, wrong: String, right: String) throws {
        let registry = TestRegistry()
        #expect(registry.register("s", record()) == "1")
        #expect(registry.register("s", avro(type, wrong)) == "42201")
        #expect(registry.register("s", avro(type, right)) == "2")
        #expect(try !SchemaType.avro.schema(avro(type, wrong)).reads(SchemaType.avro.schema(record())))
    }

    @Test func anUnknownSymbolIsAcceptedButIsNoDefault() {
        let (registry, schema) = (TestRegistry(), avro("{'type':'enum','name':'E','symbols':['A']}", "'B'"))
        registry.register("s", record())
        #expect(registry.register("s", schema) == "40901")
        #expect(registry.register("other", schema) == "2")
    }

    @Test func aStoredSchemaKeepsItsWrongDefault() throws {
        let (registry, schema) = (TestRegistry(), avro("'string'", "null"))
        let place = #""subject":"s","version":1"#
        registry.store(#"{"keytype":"SCHEMA",\#(place),"magic":1}"#, body(schema, #"\#(place),"id":7"#))
        #expect(registry.register("s", schema) == "7")
        #expect(registry("POST subjects/s", body(schema), field: "id") == "7")
        #expect(registry.register("user", record("r:R", name: "U"), reference("R", "s")) == "8")
        #expect(try SchemaType.avro.schema(schema).text(.canonical) == schema)
        #expect(try SchemaType.avro.schema(schema).carries("{'f':'x'}"))
    }

    @Test(arguments: [("null", false), ("''", true)])
    func jsonSchemaCountsOnlyADefaultThatFits(value: String, counts: Bool) throws {
        let reader = try SchemaType.json.schema(
            "{'required':['f'],'properties':{'f':{'type':'string','default':\(value)}}}")
        #expect(try reader.reads(SchemaType.json.schema("{'type':'object'}")) == counts)
    }
}

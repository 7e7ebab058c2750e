import SchemaFormat
import Schemas
import Testing

/// What Confluent's converters write, and what other registries have stored.
@Suite struct UnusualSchemaTests {
    @Test(arguments: ["shop-db.public.orders", "1st.2026.1e-5x", "db-1.-a-.7", "message-bus.option"])
    func protobufTakesTheNamesOfConnectors(package: String) throws {
        let schema = try SchemaType.protobuf.schema(
            """
            syntax = 'proto3'; package \(package);
            message Row-1 {
              string line_1 = 1; string line1 = 2; \(package).Row-1.A a = 3; B-b b = 4;
              map<string, int32> by-2 = 5;
              enum A { NONE = 0; OTHER = 1; } enum B-b { NONE = 0; ON-HOLD = -1; reserved -5 to-3; }
            }
            """)
        for form in [SchemaForm.canonical, .normalized, .serialized] {
            let again = try SchemaType.protobuf.schema(schema.text(form))
            try again.checkAsNew()
            #expect(again.text(.normalized) == schema.text(.normalized))
            #expect(try again.carries("{'line_1':'x','line1':'y','a':'OTHER','b':'ON-HOLD','by-2':{'k':1}}"))
        }
    }

    @Test func avroTakesTheNamesOfConnectors() throws {
        let schema = try SchemaType.avro.schema(record("größe:int", name: "shop-db.2026.Value"))
        try schema.checkAsNew()
        #expect(try schema.carries("{'größe':1}"))
    }

    @Test func jsonSchemaTakesARecursiveTypeOfAConnector() throws {
        let schema = try SchemaType.json.schema(
            "{'type':'object','id':'#id1','properties':{'up-1':{'$ref':'#id1'}}}")
        #expect(try schema.pointer("{'up-1':{'up-1':1}}") == "/up-1/up-1")
    }

    @Test(arguments: [
        "message N { reserved 2, 5 to 7, 'old'; }", "enum E { A = 0; B = 0; }",
        "import 'validate/validate.proto';",
    ])
    func aFlawedProtobufTextIsReadButIsNoNewSchema(flaw: String) throws {
        let schema = try SchemaType.protobuf.schema("message M { optional int32 a = 1; } \(flaw)")
        #expect(throws: SchemaError.self) { try schema.checkAsNew() }
        #expect(try SchemaType.protobuf.schema(schema.text(.serialized)).carries("{'a':1}"))
    }

    @Test(arguments: [("int32", true), ("string", false)])
    func aMapReadsItsEntriesAsPlainMessages(type: String, isCompatible: Bool) throws {
        let map = try SchemaType.protobuf.schema("message M { map<string, \(type)> n = 1; }")
        let plain = try SchemaType.protobuf.schema(
            "syntax = 'proto3'; message M { repeated NEntry n = 1; "
                + "message NEntry { string key = 1; int32 value = 2; } }")
        #expect(try map.reads(plain) == isCompatible)
        #expect(try plain.reads(map) == isCompatible)
    }
}

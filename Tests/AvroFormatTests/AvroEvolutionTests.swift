import AvroFormat
import SchemaFormat
import Testing

@Suite("Changes of Avro schemas")
struct AvroEvolutionTests {
    /// The writer's schema, its value, the reader's schema, and the outcome.
    typealias Change = (String, String, String, String)

    private static let compatible: [Change] = [
        ("'int'", "1", "'double'", "1.0"),
        ("'long'", "16777217", "['null','float']", "16777216.0"),
        ("'string'", "'a'", "'bytes'", "'0x61'"),
        ("'bytes'", "'0x61'", "'string'", "'a'"),
        (map("['int','long']"), "{'k':1}", map("'long'"), "{'k':1}"),
        (enumeration("'A','B'"), "'B'", enumeration("'B','A'"), "'B'"),
        (enumeration("'A','B'"), "'B'", enumeration("'A'", ",'default':'A'"), "'A'"),
        (record(name: "a.R"), "{}", record(name: "b.R"), "{}"),
        (fixed(1), "'a'", "['null',{'type':'fixed','name':'G','size':1,'aliases':['F']}]", "'0x61'"),
        (
            record(field("a", "'int'"), field("gone", array("'string'")), field("b", "'int'")),
            "{'a':1,'gone':['x'],'b':2}",
            record(field("b", "'int'"), field("c", "'long'", "'aliases':['a']"), field("a", "'int'")),
            "{'b':2,'c':1,'a':1}"
        ),
        (
            linkedList, "{'next':{'next':null}}",
            record(field("next", "['R','null']"), field("n", array("'int'"), "'default':[7]")),
            "{'next':{'next':null,'n':[7]},'n':[7]}"
        ),
    ]

    @Test("what is called compatible can be read", arguments: compatible)
    func reads(change: Change) throws {
        let (writer, reader) = (try schema(change.0), try schema(change.2))
        #expect(try reader.incompatibilities(reading: writer, policy: .strict) == [])
        #expect(try reader.resolved(change.1, from: writer) == json(change.3))
    }

    private static let incompatible: [Change] = [
        ("'long'", "1", "'int'", "int TYPE_MISMATCH"),
        ("['null','int']", "null", "'int'", "int TYPE_MISMATCH"),
        ("'string'", "''", "['null','int']", "union MISSING_UNION_BRANCH"),
        (record(), "{}", record(name: "S"), "S NAME_MISMATCH"),
        (fixed(1), "'a'", fixed(2), "F FIXED_SIZE_MISMATCH"),
        (enumeration("'A','B'"), "'B'", enumeration("'A'"), "E MISSING_ENUM_SYMBOLS"),
        (record(), "{}", "['null',\(linkedList)]", "R.next READER_FIELD_MISSING_DEFAULT_VALUE"),
        (
            record(field("a", array(record(field("b", "'string'"), name: "S")))), "{'a':[{'b':''}]}",
            record(field("a", array("['null',\(record(field("b", "'int'"), name: "S"))]"))),
            "R.a[].b TYPE_MISMATCH"
        ),
    ]

    @Test("what cannot be read is named with its field and rule", arguments: incompatible)
    func refuses(change: Change) throws {
        let (writer, reader) = (try schema(change.0), try schema(change.2))
        let found = try reader.incompatibilities(reading: writer, policy: .strict)
        #expect(found.map { "\($0.path) \($0.rule)" } == [change.3])
        let payload = try writer.encoded(change.1)
        #expect(refusal { try reader.value(of: payload.span.bytes, writtenWith: writer) } != "accepted")
    }
}

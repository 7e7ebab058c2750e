import Base
import RecordFormat
import Schemas
import Testing

@Suite struct RegistryStateTests {
    @Test("Compaction changes no answer, and no ID returns", arguments: 1...20 as ClosedRange<UInt64>)
    func compaction(seed: UInt64) {
        var random = SeededGenerator(seed: seed)
        var registry = TestRegistry()
        var owners: [String: String] = [:]
        for step in 1...120 {
            let (subject, query) = ("s\(random.next() % 2)", "?permanent=\(random.next() % 2 == 0)")
            switch random.next() % 4 {
            case 0:
                let schema = record("f\(random.next() % 5):int:0")
                #expect(
                    owners.updateValue(schema, forKey: registry.register(subject, schema)) ?? schema == schema
                )
            case 1: registry("DELETE subjects/\(subject)\(query)")
            default: registry("DELETE subjects/\(subject)/versions/\(1 + random.next() % 3)\(query)")
            }
            guard step % 10 == 0 else { continue }
            let before = registry("GET schemas?deleted=true")
            registry = TestRegistry(registry.compacted)
            #expect(registry("GET schemas?deleted=true") == before)
        }
    }

    @Test(
        "IDs continue behind those that lost records may have had",
        arguments: [("here", 0, 2), ("here", 7, 8), ("elsewhere", 0, 100_002)])
    func lostRecords(writer: String, reserved: Int, next: Int) {
        let registry = TestRegistry()
        registry.register("a", #""int""#)
        registry.site.ids = IDSource(writer: writer, reservedID: Int32(reserved), wasMirrored: false)
        registry("PUT config", #"{"compatibility":"NONE"}"#)
        #expect(
            registry.register("a", #""long""#) == "\(next)"
                && registry.register("a", #""bytes""#) == "\(next + 1)")
    }

    @Test("The records of another registry are served, and those that cannot be are counted")
    func foreignRecords() {
        let registry = TestRegistry()
        func store(_ subject: String, _ id: Int, _ schema: String, _ more: String = "") {
            registry.store(
                #"{"keytype":"SCHEMA","subject":"\#(subject)","version":1,"magic":1}"#,
                body(schema, #""id":\#(id)\#(more)"#))
        }
        registry.store(#"{"keytype":"NOOP","magic":0}"#, nil)
        registry.store(#"{"keytype":"CONFIG","subject":null,"magic":0}"#, #"{"compatibilityLevel":"FULL"}"#)
        store("a", 5, #"{ "type" : "int" }"#, #","md5":"AAAAAAAAAAAAAAAAAAAAAQ==""#)
        store("unparsable", 6, "{")
        store("gone", 7, "[]", #","deleted":true"#)
        registry.store(#"{"keytype":"CLEAR_SUBJECT","magic":0}"#, "{}")
        store("clash", 5, #""long""#)
        store(":.context:a", 1, #""long""#)
        registry.store("text", "")
        #expect(
            registry.state.skippedCount == 3
                && registry("GET subjects?deleted=true") == #"["a","unparsable"]"#)
        #expect(
            registry("GET config") == #"{"compatibilityLevel":"FULL"}"#
                && registry("GET schemas/ids/6/schema") == "{")
        #expect(registry.register("a", #""int""#) == "5" && registry.register("unparsable", "[]") == "40901")
        registry("DELETE subjects/a/versions/1")
        #expect(registry("GET schemas/guids/00000000-0000-0000-0000-000000000001", field: "id") == "5")
        #expect(registry.register("b", #""long""#) == "8")
        #expect(
            registry.log.dropLast().last?.key
                == Array(#"{"keytype":"SCHEMA","subject":"b","version":1,"magic":1}"#.utf8))
    }
}

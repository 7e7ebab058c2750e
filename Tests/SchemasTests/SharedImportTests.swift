import SchemaFormat
import Schemas
import Testing

@Suite struct SharedImportTests {
    private func sharedCount(_ one: any ParsedSchema, _ other: any ParsedSchema) -> Int {
        Set(one.footprint.imports.keys).intersection(other.footprint.imports.keys).count
    }

    @Test func avroSharesAReferenceWhereItMeansTheSame() throws {
        func schema(_ type: String, beside other: String) throws -> any ParsedSchema {
            try SchemaType.avro.schema(
                "'Outer'",
                [
                    other: record(name: other), "Inner": record("v:\(type)", name: "Inner"),
                    "Outer": record("i:Inner", name: "Outer"),
                ])
        }
        let (first, changed) = try (schema("int", beside: "A"), schema("string", beside: "B"))
        let second = try schema("int", beside: "C")
        #expect(sharedCount(first, second) == 2)
        #expect(try sharedCount(changed, schema("string", beside: "D")) == 2)
        #expect(try second.carries("{'i':{'v':1}}"))
        #expect(try changed.carries("{'i':{'v':'x'}}"))
        #expect(throws: SchemaError.self) {
            try SchemaType.avro.schema("'Outer'", ["Outer": record("i:Inner", name: "Outer")])
        }
    }

    @Test func protobufSharesAnImportWhereItMeansTheSame() throws {
        func schema(_ type: String, beside other: String) throws -> any ParsedSchema {
            try SchemaType.protobuf.schema(
                "import 'x'; import 'o'; message M { optional p.q.Outer o = 1; }",
                [
                    "x": "package \(other);", "i": "package p; message Inner { optional \(type) v = 1; }",
                    "o": "package p.q; import 'i'; message Outer { optional Inner i = 1; }",
                ])
        }
        let (first, changed) = try (schema("int32", beside: "a"), schema("string", beside: "b"))
        let second = try schema("int32", beside: "c.d.e")
        #expect(sharedCount(first, second) == 2)
        #expect(try sharedCount(changed, schema("string", beside: "f")) == 2)
        #expect(try second.carries("{'o':{'i':{'v':1}}}"))
        #expect(try changed.carries("{'o':{'i':{'v':'x'}}}"))
        #expect(first.text(.serialized) == second.text(.serialized))
    }

    @Test(arguments: [1, 40])
    func protobufKeepsExtensionsAndNamesApart(messageCount: Int) throws {
        let common = (0..<messageCount).map { "message T\($0) { extensions 1 to 9; }" }.joined()
        func schema(_ more: String) throws -> any ParsedSchema {
            try SchemaType.protobuf.schema(
                "import 'c'; message M { optional T0 t = 1; } \(more)", ["c": common, "copy": common])
        }
        let first = try schema("extend T0 { optional int32 a = 1; }")
        let second = try schema("extend T0 { optional string b = 1; }")
        #expect(sharedCount(first, second) == 1)
        #expect(try first.carries("{'t':{'[a]':1}}"))
        #expect(try second.carries("{'t':{'[b]':'x'}}"))
        #expect(try schema("").pointer("{'t':{'[a]':1}}") == "/t/[a]")
        #expect(throws: SchemaError.self) { try schema("message T0 {}") }
        _ = try SchemaType.protobuf.schema("import 'copy';", ["copy": common])
        #expect(throws: SchemaError.self) { try schema("import 'copy';") }
    }

    @Test(arguments: ["definitions", "$defs", "unknown"])
    func jsonSchemaLinksASharedReferenceForEachSchema(keyword: String) throws {
        func schema(_ type: String) throws -> any ParsedSchema {
            try SchemaType.json.schema(
                "{'$id':'https://\(type).example/s','items':{'$ref':'o#/\(keyword)/A'}}",
                [
                    "i": "{'type':'\(type)'}",
                    "o": "{'\(keyword)':{'A':{'items':{'$ref':'#/\(keyword)/B'}},'B':{'$ref':'i'}}}",
                ])
        }
        let (numbers, strings) = try (schema("number"), schema("string"))
        #expect(sharedCount(numbers, strings) == (keyword == "unknown" ? 0 : 1))
        #expect(try numbers.pointer("[[1,'x']]") == "/0/1")
        #expect(try strings.pointer("[['x',1]]") == "/0/1")
        #expect(try !numbers.reads(strings))
    }

    @Test func aCacheCountsAnImportOnceAndKeepsItsLimit() {
        func keptCount(importID: (Int) -> Int) -> Int {
            var cache = BoundedCache<Int, Int>(byteLimit: 1 << 20)
            for key in 0..<1_000 {
                var footprint = Footprint(ownByteCount: 100)
                footprint.imports[importID(key)] = 100_000
                cache.add(key, for: key, footprint)
                #expect(cache[max(0, key - 3)] != nil)
            }
            return (0..<1_000).count { cache[$0] != nil }
        }
        #expect(keptCount { _ in 1 } == 1_000)
        #expect(keptCount { $0 } == 10)
    }

    @Test func aCacheThatIsSlightlyTooSmallStillServesMost() {
        var cache = BoundedCache<Int, Int>(byteLimit: 1 << 20)
        var missCount = 0
        for turn in 0..<11_000 where cache[turn % 110] == nil {
            cache.add(0, for: turn % 110, Footprint(ownByteCount: 10_000))
            missCount += 1
        }
        #expect(missCount < 3_000)
    }
}

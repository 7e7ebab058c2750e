import AvroFormat
import CAllocationCounter
import Testing

@Suite("Avro payloads and their JSON")
struct AvroPayloadTests {
    private static let pair =
        "[\(record(field("a", "'int'"), name: "x.A")),\(record(field("b", "'int'"), name: "x.B"))]"

    private static let shown: [(String, String, [UInt8])] = [
        ("'long'", "-9223372036854775808", [255, 255, 255, 255, 255, 255, 255, 255, 255, 1]),
        ("'float'", "0.1", [0xCD, 0xCC, 0xCC, 0x3D]),
        ("'double'", "'-Infinity'", [0, 0, 0, 0, 0, 0, 0xF0, 0xFF]),
        ("'bytes'", "'0x00ff'", [4, 0, 255]),
        (money, "'-1.28'", [2, 0x80]),
        (money, "'1.28'", [4, 0, 0x80]),
        (money, "'0.00'", [2, 0]),
        (money, "'0x7fff'", [4, 0x7F, 0xFF]),
        (fixed(2, ",'logicalType':'decimal','precision':4"), "'-1'", [255, 255]),
        (fixed(2, ",'logicalType':'decimal','precision':5"), "'0xffff'", [255, 255]),
        (fixed(16, ",'logicalType':'uuid'"), "'00010203-0405-0607-0809-0a0b0c0d0e0f'", Array(0..<16)),
        (logical("int", "date"), "'1969-12-31'", [1]),
        (logical("int", "date"), "-2147483648", [255, 255, 255, 255, 15]),
        (logical("long", "time-micros"), "'00:00:00.000001'", [2]),
        (logical("long", "timestamp-nanos"), "'1969-12-31T23:59:59.999999999Z'", [1]),
        (logical("long", "local-timestamp-millis"), "'1970-01-01T00:00:00.001'", [2]),
        (linkedList, "{'next':{'next':null}}", [2, 0]),
        ("['string','int']", "1", [2, 2]),
        ("['int','long']", "{'long':1}", [2, 2]),
        ("['string','float']", "{'float':'NaN'}", [2, 0, 0, 0xC0, 0x7F]),
        ("['float','string']", "'NaN'", [2, 6, 78, 97, 78]),
        ("['long',\(logical("int", "time-millis"))]", "{'int':-1}", [2, 1]),
        ("['null',\(map(map("'int'")))]", "{'map':{}}", [2, 2, 6, 109, 97, 112, 0, 0]),
        (pair, "{'x.B':{'b':1}}", [2, 2]),
    ]

    @Test("JSON is encoded to the payload that it shows", arguments: shown)
    func bothWays(type: String, text: String, payload: [UInt8]) throws {
        let schema = try schema(type)
        try schema.check(payload)
        #expect(try schema.decoded(payload) == json(text))
        #expect(try schema.encoded(text) == payload)
    }

    private static let otherForms: [(String, String, String)] = [
        ("'int'", "1.0e2", "100"),
        ("'bytes'", "'aÿ'", "'0x61ff'"),
        (money, "1.5", "'1.50'"),
        (logical("long", "timestamp-millis"), "'2026-01-31 12:00+01:00'", "'2026-01-31T11:00:00.000Z'"),
        ("['null',\(logical("int", "date"))]", "1", "'1970-01-02'"),
        ("['null','string']", "{'string':'a'}", "'a'"),
        ("['double','int','long']", "4000000000", "{'long':4000000000}"),
        ("['float','double']", "0.1", "{'double':0.1}"),
        ("['float','double']", "16777217", "{'double':16777217.0}"),
        (logical("int", "date"), "'2024-03-01T00:00:00+01:00'", "'2024-03-01'"),
        (logical("int", "time-millis"), "'10:00+02:00'", "'10:00:00.000'"),
        (logical("long", "local-timestamp-millis"), "'2024-03-01 10:00+02'", "'2024-03-01T10:00:00.000'"),
        (logical("long", "timestamp-micros"), "'20240301T100000.123456Z'", "'2024-03-01T10:00:00.123456Z'"),
        (pair, "{'b':1}", "{'x.B':{'b':1}}"),
        (pair, "{'B':{'b':1}}", "{'x.B':{'b':1}}"),
        (record(field("a", "['null','bytes']", "'default':'0x'")), "{}", "{'a':'0x3078'}"),
        (record(field("a", money, "'default':'1'")), "{}", "{'a':'0.49'}"),
    ]

    @Test("other forms of a value are understood", arguments: otherForms)
    func otherForm(type: String, text: String, expected: String) throws {
        #expect(try schema(type).decoded(schema(type).encoded(text)) == json(expected))
    }

    private static let wrongValues: [(String, String, String)] = [
        ("'int'", "2147483648", "expected an int of 32 bits, found the number 2147483648"),
        ("'long'", "1e999999999", "expected a long"),
        ("'long'", "1.5", "expected a long"),
        ("'float'", "1e39", "expected a float"),
        ("'bytes'", "'€'", "expected bytes"),
        (fixed(2), "'0x00'", "F: expected 2 bytes"),
        (money, "0.001", "expected a decimal of at most 4 digits, 2 of them behind the point"),
        (money, "100", "expected a decimal"),
        (money, "'1,5'", "expected a decimal"),
        (logical("int", "date"), "'20260131'", "expected a time such as 1970-01-01"),
        (map(array(enumeration("'A'"))), "{'k':['A','B']}", "['k'][1]: expected one of the symbols 'A'"),
        (linkedList, "{'next':{}}", "R.next.next: the field is missing and has no default"),
        (linkedList, "{'nxet':null}", "R: the record 'R' has no field 'nxet'; did you mean 'next'?"),
        (record(field("a", "'int'", "'default':''")), "{}", "R.a: the field is missing, and its default is"),
        ("['int','string']", "true", "expected one of 'int', 'string', found true"),
        ("['null','int']", "{'int':'a'}", "expected an int of 32 bits, found the string 'a'"),
        (pair, "{'b':'a'}", "b: expected an int"),
    ]

    @Test("a value that does not fit is named with its place", arguments: wrongValues)
    func wrongValue(type: String, text: String, expected: String) {
        #expect(refusal { try schema(type).encoded(text) }.hasPrefix(expected))
    }

    private static let damaged: [(String, [UInt8], String)] = [
        ("'int'", [0, 0], "the value ends after 1 of the payload's 2 bytes"),
        ("'int'", [255, 255, 255, 255, 16], "an int has more than 32 bits"),
        ("'long'", [255, 255, 255, 255, 255, 255, 255, 255, 255, 2], "a number has more than 64 bits"),
        ("'bytes'", [1], "a length is -1, and 0 bytes are left"),
        (map("'int'"), [2, 2, 255, 0, 0], "[0]: the string is not UTF-8"),
        (array("'boolean'"), [4, 1, 2, 0], "[1]: a boolean must be 0 or 1, not 2"),
        (array("'int'"), [1, 4, 0, 0], "a block states a wrong size"),
        (enumeration("'A'"), [2], "E: the enum has no symbol 1"),
        (linkedList, [1], "R.next: the union has no branch -1"),
        (linkedList, [2], "R.next.next: the payload ends too early"),
    ]

    @Test("checking and decoding refuse a damaged payload alike", arguments: damaged)
    func damage(type: String, payload: [UInt8], expected: String) {
        #expect(refusal { try schema(type).check(payload) } == expected)
        #expect(refusal { try schema(type).decoded(payload) } == expected)
    }

    @Test("an array can come in several blocks, with and without sizes")
    func blocks() throws {
        #expect(try schema(array("'int'")).decoded([3, 4, 2, 4, 2, 6, 0]) == "[1,2,3]")
    }

    @Test("a payload's record is that of its branch")
    func recordNames() throws {
        #expect(try [[0, 0], [2, 0], [4]].map(schema(Self.pair).name) == ["x.A", "x.B", nil])
        #expect(try schema(linkedList).name(of: []) == "R")
        #expect(try schema(fixed(0)).name(of: []) == nil)
    }

    @Test("checking a payload allocates nothing")
    func allocations() throws {
        let schema = try schema(map(array("['string',\(money),\(enumeration("'A'")),\(linkedList)]")))
        let payload = try schema.encoded("{'k':['more than fifteen bytes',1.5,{'E':'A'},{'next':null}]}")
        try schema.check(payload)
        let before = dmq_allocation_count()
        try schema.check(payload)
        let after = dmq_allocation_count()
        #expect(dmq_allocation_counting() == 1 && after == before)
    }
}

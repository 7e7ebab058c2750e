import ProtobufFormat
import SchemaFormat
import Testing

struct ProtoRecordTests {
    /// A message `A` of proto3 with the fields, which can use the well-known types.
    private func message(_ fields: String) throws -> ProtobufSchema {
        let files = ["any", "duration", "field_mask", "struct", "timestamp", "wrappers"]
        let imports = files.map { "import 'google/protobuf/\($0).proto';" }.joined()
        return try schema(
            "\(proto3) package google.protobuf; \(imports) message A { \(fields) } enum E { X = 0; Y = 1; }")
    }

    static let values: [(String, String, String)] = [
        ("int32", "-1", "08 ff ff ff ff ff ff ff ff ff 01"),
        ("uint64", #""18446744073709551615""#, "08 ff ff ff ff ff ff ff ff ff 01"),
        ("sint32", "-2147483648", "08 ff ff ff ff 0f"),
        ("sfixed64", #""-2""#, "09 fe ff ff ff ff ff ff ff"),
        ("float", "0.1", "0d cd cc cc 3d"),
        ("float", "-0.0", "0d 00 00 00 80"),
        ("double", #""-Infinity""#, "09 00 00 00 00 00 00 f0 ff"),
        ("optional bool", "false", "08 00"),
        ("string", #""é""#, "0a 02 c3 a9"),
        ("bytes", #""AA==""#, "0a 01 00"),
        ("repeated E", #"["Y","X",7]"#, "0a 03 01 00 07"),
        ("map<bool, A>", #"{"true":{}}"#, "0a 04 08 01 12 00"),
        ("Timestamp", #""1970-01-01T00:00:01.000001Z""#, "0a 05 08 01 10 e8 07"),
        ("Timestamp", #"{"nanos":2147483647}"#, "0a 06 10 ff ff ff ff 07"),
        ("Duration", #""-0.000000001s""#, "0a 0b 10 ff ff ff ff ff ff ff ff ff 01"),
        ("FieldMask", #""aB,c""#, "0a 08 0a 03 61 5f 62 0a 01 63"),
        ("FieldMask", #"{"paths":["A"]}"#, "0a 03 0a 01 41"),
        ("Int64Value", #""0""#, "0a 00"),
        ("Value", "null", "0a 02 08 00"),
        ("Struct", #"{"a":[true]}"#, "0a 0d 0a 0b 0a 01 61 12 06 32 04 0a 02 20 01"),
        ("Any", #"{"@type":"/B","value":"AQ=="}"#, "0a 07 0a 02 2f 42 12 01 01"),
    ]

    @Test(arguments: values)
    func valuesAreEncodedAndDecoded(type: String, json: String, encoded: String) throws {
        let parsed = try message("\(type) my_value = 1;")
        let payload = bytes("00 " + encoded)
        #expect(try parsed.json(payload) == "{\"my_value\":\(json)}")
        #expect(try parsed.payload("{\"my_value\":\(json)}") == payload)
        #expect(try parsed.payload("{\"myValue\":\(json)}") == payload)
    }

    static let spellings: [(String, String, String)] = [
        ("repeated int64", #"[9007199254740993,1e2,"2.0"]"#, #"["9007199254740993","100","2"]"#),
        ("bytes", #""-_8""#, #""+/8=""#),
        ("E", "1", #""Y""#),
        ("A", #"{"a":null}"#, "{}"),
        ("Timestamp", #""2024-03-01T00:30:00.5+01:00""#, #""2024-02-29T23:30:00.500Z""#),
        ("Any", #"{"a":{},"@type":"/google.protobuf.A"}"#, #"{"@type":"/google.protobuf.A","a":{}}"#),
        (
            "Any", #"{"value":1,"@type":"/google.protobuf.Value"}"#,
            #"{"@type":"/google.protobuf.Value","value":1.0}"#
        ),
    ]

    @Test(arguments: spellings)
    func otherSpellingsAreAccepted(type: String, given: String, decoded: String) throws {
        let parsed = try message("\(type) a = 1;")
        #expect(try parsed.json(parsed.payload("{\"a\":\(given)}")) == "{\"a\":\(decoded)}")
    }

    static let faultyValues: [(String, String, String)] = [
        ("int32", "2147483648", "type int32"), ("uint64", "-1", "type uint64"),
        ("int64", "1.5", "type int64"),
        ("int64", "9007199254740993.0", "type int64"), ("float", "1e39", "type float"),
        ("bool", "1", "type bool"),
        ("string", "[]", "found an array"), ("bytes", #""a""#, "Base64"), ("E", #""Z""#, "a constant of"),
        ("repeated A", "{}", "expected an array"), ("repeated A", "[null]", "expected an object"),
        ("map<int32, A>", #"{"x":{}}"#, "type int32"), ("A", #"{"z":1}"#, #"no field "z""#),
        ("A", #"{"b_c":1,"bC":1}"#, "both spellings"), ("A", #"{"b_c":1,"d":1}"#, "same oneof"),
        ("Timestamp", #""2023-02-29T00:00:00Z""#, "a time"),
        ("Timestamp", #""2023-02-28T00:00:00""#, "a time"),
        ("Duration", #""315576000001s""#, "a duration"), ("FieldMask", #""a_b""#, "paths"),
        ("Any", #"{"a":1}"#, "needs a URL"), ("Any", #"{"@type":"/B"}"#, "neither defined nor imported"),
        ("Any", #"{"@type":"/google.protobuf.Value"}"#, "only field"),
    ]

    @Test(arguments: faultyValues)
    func faultyValuesAreRefusedWithTheirPath(type: String, json: String, cause: String) throws {
        let parsed = try message("\(type) a = 1; oneof o { int32 b_c = 2; int32 d = 3; }")
        let reason = refusal(try parsed.payload("{\"a\":\(json)}"))
        #expect(reason.hasPrefix(#"at "A.a": "#) && reason.contains(cause), "\(reason)")
    }

    private static let mixed = """
        A a = 1; string s = 2; repeated fixed32 r = 3; oneof o { int32 x = 4; A y = 5; }
        map<int32, int32> m = 6; int32 i = 9;
        """

    @Test(arguments: [
        ("48 01 48 02", #"{"i":2}"#),
        ("48 80 80 80 80 10 12 00 1a 00", "{}"),
        ("0a 02 48 01 0a 02 20 00", #"{"a":{"x":0,"i":1}}"#),
        ("2a 02 48 01 20 01 2a 00", #"{"y":{}}"#),
        ("1d 01 00 00 00 1a 04 02 00 00 00", #"{"r":[1,2]}"#),
        ("32 02 10 01 32 04 10 02 08 00", #"{"m":{"0":2}}"#),
        ("78 01 7b 48 01 7c 10 01", "{}"),
    ])
    func repetitionsAreMergedAndUnknownFieldsSkipped(encoded: String, json: String) throws {
        #expect(try message(Self.mixed).json(bytes("00 " + encoded)) == json)
    }

    @Test(arguments: [
        ("", "does not begin with message indexes"), ("01", "does not begin with message indexes"),
        ("04 00 00", "no message with the index 0"),
        ("02 02", "no message with the index 1"), ("00 00", "field number 0"), ("00 0e", "wire type 6"),
        ("00 7b 74", "wire type 4"), ("00 7b", "within a group"), ("00 48 80", "within a number"),
        ("00 48 80 80 80 80 80 80 80 80 80 80 00", "too many bytes"), ("00 1a 01 00", "within a number"),
        ("00 0a 02 12 01 61", "ends after 0 of"),
        ("00 0a 03 12 01 ff", #"at "A.a.s": the string is not UTF-8"#),
    ])
    func damagedPayloadsAreRefused(encoded: String, cause: String) throws {
        let parsed = try message(Self.mixed)
        #expect(refusal(try parsed.check(bytes(encoded))).contains(cause))
        #expect(refusal(try parsed.json(bytes(encoded))).contains(cause))
    }

    @Test func proto2HasGroupsExtensionsAndClosedEnums() throws {
        let parsed = try schema(
            """
            package p; message A { repeated group Part = 1 { required E e = 1; } extensions 2; }
            enum E { X = 1; } extend A { repeated E more = 2; }
            """)
        let json = #"{"part":[{"e":"X"}],"[p.more]":["X"]}"#
        #expect(try parsed.payload(json) == bytes("00 0b 08 01 0c 10 01"))
        #expect(try parsed.json(bytes("00 0b 08 01 0c 10 07 10 01")) == json)
        let missing = #"at "A.part": the required field "e" is missing"#
        #expect(refusal(try parsed.check(bytes("00 0b 08 07 0c"))) == missing)
        #expect(refusal(try parsed.payload(#"{"part":[{}]}"#)) == missing)
    }

    @Test func aMapWithOnlyUnknownConstantsIsAbsent() throws {
        let parsed = try schema("message A { map<bool, E> m = 1; } enum E { X = 0; }")
        #expect(try parsed.json(bytes("00 0a 02 10 07")) == "{}")
    }

    @Test func moreThan64FieldsCanBeRequired() throws {
        let parsed = try schema("message A { \((1...70).map { "required bool f\($0) = \($0);" }.joined()) }")
        let payload = try parsed.payload("{\((1...70).map { "\"f\($0)\":true" }.joined(separator: ","))}")
        try parsed.check(payload)
        #expect(refusal(try parsed.check(payload.dropLast(3))).contains(#""f70" is missing"#))
    }

    @Test func indexesSelectTheMessage() throws {
        let text =
            proto3 + "package p; message A {} message B { map<bool, A> m = 1; message C { bool c = 1; } }"
        for parsed in [try schema(text), try schema("import public 'p';", [("p", text)])] {
            #expect(try parsed.selector(ofMessage: "A") == [0])
            #expect(try parsed.selector(ofMessage: ".p.B") == [2, 2])
            #expect(try parsed.payload(#"{"c":true}"#, message: "p.B.C") == [4, 2, 0, 8, 1])
            #expect(try parsed.json([4, 2, 0, 8, 1]) == #"{"c":true}"#)
            #expect([[2, 0], [4, 2, 0], [2, 4]].map(parsed.name) == ["p.A", "p.B.C", nil])
            #expect(refusal(try parsed.selector(ofMessage: "C")) == #"the schema has no message "C""#)
        }
    }

    @Test(arguments: [("int64 seconds = 1; int32 nanos = 2;", #""1s""#), ("bool b = 1;", #"{"b":true}"#)])
    func aReferenceIsAWellKnownTypeIfItHasItsFields(fields: String, json: String) throws {
        let path = "google/protobuf/duration.proto"
        let parsed = try schema(
            "import '\(path)'; message A { optional google.protobuf.Duration d = 1; }",
            [(path, "\(proto3) package google.protobuf; message Duration { \(fields) }")])
        #expect(try parsed.json(bytes("00 0a 02 08 01")) == "{\"d\":\(json)}")
    }

    @Test func recordsBeyondALimitAreRefused() throws {
        let parsed = try message("A a = 1;")
        let deepest = nested(#"{"a":"#, "{}", "}", count: SchemaLimits.depth)
        let payload = try parsed.payload(deepest)
        #expect(try parsed.json(payload) == deepest)
        #expect(refusal(try parsed.payload("{\"a\":\(deepest)}")).hasPrefix("limit: "))
        let deeper: [UInt8] = [0, 0x0A, UInt8(payload.count - 1), 1] + payload.dropFirst()
        #expect(refusal(try parsed.check(deeper)).hasPrefix("limit: "))
        #expect(
            refusal(try parsed.check([0] + [UInt8](repeating: 0x7B, count: 100_000))).hasPrefix("limit: "))
    }

    @Test func aSmallPayloadCannotMakeUnboundedJSON() throws {
        let parsed = try message("repeated L l = 1; enum L { \(String(repeating: "L", count: 512)) = 0; }")
        let payload = bytes("00 0a 80 80 04") + [UInt8](repeating: 0, count: 1 << 16)
        #expect(
            refusal(try parsed.json(payload)) == #"limit: at "A.l": the JSON has more than 33554432 bytes"#)
    }
}

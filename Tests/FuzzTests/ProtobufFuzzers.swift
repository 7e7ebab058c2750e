import ProtobufFormat
import SchemaFormat
import TextFormats

/// Protobuf schemas as text and as descriptors, and their records as payloads and as JSON.
let protobufFuzzers = [
    Fuzzer(name: "protobuf-text", seeds: { protoTexts.map { Array($0.utf8) } }) {
        try fuzzProtoSchema(String(decoding: $0, as: UTF8.self))
    },
    Fuzzer(name: "protobuf-descriptor", seeds: { protoTexts.compactMap(protoDescriptor) }) {
        try fuzzProtoSchema(Base64.text($0))
    },
    Fuzzer(name: "protobuf-payload", seeds: { protoRecords.compactMap { try? protoPayload($0) } }) {
        try checkProtoRoundTrip(protoJSON($0))
    },
    Fuzzer(name: "protobuf-json", seeds: { protoRecords }) {
        let payload = try protoPayload($0)
        guard let json = try? protoJSON(payload) else { throw FuzzFailure("an encoded record is refused") }
        try checkProtoRoundTrip(json)
    },
]

private let protoTexts = [
    """
    syntax = "proto3"; package a.b; import public "google/type/date.proto"; option go_package = "x";
    message A { map<int32, A> m = 1; optional E e = 2; oneof o { b.A a = 3; google.type.Date d = 4; } }
    enum E { option allow_alias = true; X = 0; Y = 0; Z = -1 [deprecated = true]; reserved 5 to max; }
    """,
    #"""
    message A { required bytes b = 1 [default = "\x01\u00e9", json_name = 'c']; reserved "x"; /* c */
    repeated group G = 2 { optional double d = 1 [default = -1e3]; } extensions 10 to 20, 0x30; }
    extend A { optional A x = 10 [(x).b = "b", (x) = { g { d: 1f } g: [<d: 2>] [x] {} }]; }
    """#,
    """
    message A { optional int32 i = 1 [(confluent.field_meta) = { tags: "t" params { key: "scale" } }]; }
    service S { rpc M (stream A) returns (.A) { option deprecated = true; } }
    """,
]

private let protoRecordSchema = Result {
    try ProtobufSchema(
        """
        package google.protobuf;
        import "google/protobuf/any.proto"; import "google/protobuf/duration.proto";
        import "google/protobuf/field_mask.proto"; import "google/protobuf/struct.proto";
        import "google/protobuf/timestamp.proto";
        message A {
          optional A a = 1; repeated sint64 n = 2 [packed = true]; map<int32, E> m = 3;
          oneof o { string s = 4; bytes b = 5; } repeated group G = 6 { required float f = 1; }
          optional Any any = 7; optional Duration d = 8; optional FieldMask k = 9; optional Value v = 10;
          optional Timestamp t = 11;
        }
        enum E { X = 0; Y = 1; }
        """, references: [])
}

private let protoRecords: [[UInt8]] = [
    #"{"a":{"b":"AQI="},"n":[-1,"300"],"m":{"1":"Y","-2":0},"s":"é","g":[{"f":1.5},{"f":"NaN"}]}"#,
    #"{"d":"-1.5s","k":"aB,c","v":{"x":[null,1,"s",true]},"t":"2026-01-31T12:00:00.25+01:00"}"#,
    #"{"any":{"@type":"x/google.protobuf.A","any":{"@type":"x/google.protobuf.Duration","value":"1s"}}}"#,
].map { Array($0.utf8) }

private func protoDescriptor(_ text: String) -> [UInt8]? {
    try? Base64.bytes(ProtobufSchema(text, references: []).text(.serialized))
}

private func fuzzProtoSchema(_ text: String) throws {
    let schema = try ProtobufSchema(text, references: [])
    for form in [SchemaForm.canonical, .normalized, .serialized] {
        let printed = schema.text(form)
        guard let again = try? ProtobufSchema(printed, references: []) else {
            throw FuzzFailure("the \(form) form is refused: \(printed)")
        }
        // A descriptor has the parts of an option in the order of the text, which reading it loses.
        if form != .serialized, again.text(form) != printed {
            throw FuzzFailure("the \(form) form changes when it is printed again: \(printed)")
        }
        if try !again.incompatibilities(reading: schema, policy: .strict).isEmpty {
            throw FuzzFailure("the \(form) form cannot read the records of its schema: \(printed)")
        }
    }
}

private func protoPayload(_ json: [UInt8]) throws -> [UInt8] {
    try protoRecordSchema.get().encode(OrderedJSON.parse(json, maximumDepth: 250), message: nil)
}

private func protoJSON(_ payload: [UInt8]) throws -> [UInt8] {
    let schema = try protoRecordSchema.get()
    var json = JSONText()
    try schema.decode(payload.span.bytes, into: &json)
    // The JSON of a nested message could not be encoded as the first message.
    return schema.recordName(of: payload.span.bytes) == "google.protobuf.A" ? json.bytes : Array("{}".utf8)
}

private func checkProtoRoundTrip(_ json: [UInt8]) throws {
    if (try? protoJSON(protoPayload(json))) != json {
        throw FuzzFailure("the record changes when it is encoded: \(String(decoding: json, as: UTF8.self))")
    }
}

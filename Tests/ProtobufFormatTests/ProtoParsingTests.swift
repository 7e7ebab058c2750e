import ProtobufFormat
import SchemaFormat
import Testing

struct ProtoParsingTests {
    @Test func errorsHaveTheirLineAndColumnInFilesAsWindowsSavesThem() {
        let text = "\u{FEFF}// é\r\nmessage A {\r\n/* é */ optional int32 a = 1 }"
        #expect(refusal(try schema(text)) == #"line 3, column 30: expected ";", but found "}""#)
    }

    static let faultyFiles: [(String, String)] = [
        ("edition = '2023';", "editions are not supported"),
        ("syntax = 'proto4';", "neither proto2 nor proto3"),
        ("package a; package b;", "second package"),
        ("{}", "expected a declaration"),
        ("message A {", "but found the end"),
        ("/*/", "comment is not closed"),
        ("option a = 'x\\", "string is not closed"),
        (#"option a = '\q';"#, "invalid escape"),
        (#"option a = '\ud800';"#, "invalid escape"),
        ("option a = 1x;", "expected a value"),
        ("import 'a.proto';", "neither built in nor the name of a reference"),
        ("message A { int32 a = 1; }", "must be optional, required or repeated"),
        ("message A { optional group g = 1 {} }", "capital letter"),
        ("message A { optional uint32 a = 1 [default = -1]; }", "does not fit"),
        ("message A { optional E a = 1 [default = Y]; } enum E { X = 1; }", "does not fit"),
        ("message A { map<bool, E> a = 1; } enum E { X = 1; }", "begins with 0"),
        ("message A { option message_set_wire_format = true; }", "not supported"),
        ("message A {} extend A { optional A a = 1; }", "in no extension range"),
        ("message A { extensions 1; } extend A { required A a = 1; }", "cannot be required"),
        ("message A { extensions 1; } extend A { optional A a = 1; optional A b = 1; }", "another extension"),
        ("service S { rpc M (int32) returns (int32); }", "is not a message"),
        ("enum E {}", "has no constants"),
        ("enum E { X = 1; Y = 1; }", "allow_alias"),
        ("enum E { X = 1; reserved -1 to 1; }", "reserved name or number"),
        ("enum E { X = 1; X = 2; }", #""E.X" is already defined"#),
    ]

    static let faultyMessages: [(String, String)] = [
        ("int32 a = 0;", "a number from 1 to 536870911"),
        ("int32 a = 99999999999999999999;", "a number from 1 to 536870911"),
        ("int32 a = 19000;", "keeps for itself"),
        ("int32 a = 1; oneof o { int32 b = 1; }", #""b" has the number 1, like "a""#),
        ("int32 a = 1 [json_name = 1];", "needs a string"),
        ("int32 a = 1 [json_name = 'a', json_name = 'b'];", "twice"),
        ("int32 a = 5; reserved 9, 4 to 6, 1;", "which is reserved"),
        ("int32 a = 1; reserved 'a';", "reserved name"),
        ("reserved 1 to 5, 5;", "in two ranges"),
        ("reserved 5 to 4;", "a number from 5"),
        ("required int32 a = 1;", "proto3 does not allow"),
        ("int32 a = 1 [default = 1];", "proto3 does not allow"),
        ("group G = 1 {}", "no groups"),
        ("extensions 1;", "no extension ranges"),
        ("extend A { int32 a = 1; }", "only extend options"),
        ("enum E { X = 1; Y = 0; }", "must be 0"),
        ("repeated string a = 1 [packed = true];", "is packed"),
        ("oneof o {}", "has no fields"),
        ("oneof o { repeated A a = 1; }", "take no label"),
        ("oneof o { map<bool, A> a = 1; }", "cannot be in a oneof"),
        ("map<float, A> a = 1;", "keys of a map"),
        ("map<bool, A> _1 = 1;", "needs a letter"),
        ("map<bool, MEntry> m = 1;", "is no map"),
        ("option map_entry = true;", "must consist of"),
        ("B b = 1;", #"the type "B" is neither defined nor imported"#),
        ("message A {} message B {} A.B b = 1;", "hidden by an inner name"),
    ]

    @Test(arguments: faultyFiles + faultyMessages.map { ("\(proto3) message A { \($0) }", $1) })
    func faultsAreRefusedWithTheirPlaceAndCause(text: String, cause: String) {
        let reason = refusal(try schema(text))
        #expect(reason.hasPrefix("line 1, column ") && reason.contains(cause), "\(reason)")
    }

    @Test func namesAreSearchedFromTheInnermostScopeAndSkipFields() throws {
        let text = "package p.q; message A { message A {} A a = 1; q.A b = 2; B B = 3; } message B {}"
        let normalized = try schema(proto3 + text).text(.normalized)
        #expect(normalized.contains(".p.q.A.A a = 1;\n  .p.q.A b = 2;\n  .p.q.B B = 3;"))
    }

    @Test func onlyPublicImportsArePassedOn() throws {
        let text = "import 'b'; message A { optional c.C c = 1; }"
        let inner = ("c", try schema("package c; message C {}").text(.serialized))
        #expect(refusal(try schema(text, [inner, ("b", "import public 'c';")])) == "accepted")
        #expect(refusal(try schema(text, [inner, ("b", "import 'c';")])).contains("nor imported"))
    }

    @Test func faultsOfImportsAreExplained() {
        #expect(
            refusal(try schema("import 'b';", [("c", "import 'b';"), ("b", "import 'c';")]))
                == #"in the import "c", line 1, column 1: "b" imports itself"#)
        let closed = [("b", "enum E { X = 0; }")]
        #expect(refusal(try schema("import 'b'; message E {}", closed)).hasSuffix("in an imported file"))
        #expect(
            refusal(try schema(proto3 + "import 'b'; message A { E e = 1; }", closed)).contains("of proto2"))
    }

    @Test func allBuiltInFilesCanBeImportedTogether() throws {
        let folders = [
            ("google/protobuf", "any api descriptor duration empty field_mask source_context struct"),
            ("google/protobuf", "timestamp type wrappers"),
            ("google/type", "calendar_period color date datetime dayofweek decimal expr fraction interval"),
            ("google/type", "latlng localized_text money month phone_number postal_address quaternion"),
            ("google/type", "timeofday"),
            ("confluent", "meta type/decimal type/variant types/decimal"),
        ]
        let imports = folders.flatMap { folder, files in
            files.split(separator: " ").map { "import '\(folder)/\($0).proto';" }
        }
        let parsed = try schema(imports.joined() + "message A { optional google.type.Money m = 1; }")
        #expect(try parsed.json(bytes("00 0a 02 10 05")) == #"{"m":{"units":"5"}}"#)
    }

    @Test func schemasBeyondALimitAreRefused() {
        #expect(refusal(try schema(nested("message A {", "", "}", count: 32))) == "accepted")
        let ranges = (1...17).map(String.init).joined(separator: ",")
        let wide = "a: [\(String(repeating: "1,", count: 20_000))]"
        let texts: [(String, String)] = [
            (nested("message A {", "", "}", count: 33), "messages are nested"),
            ("option a = " + nested("{a:[", "", "]}", count: 5000), "option are nested"),
            ("option \(nested("a.", "a", "", count: 5000)) = 1;", "option are nested"),
            ("package \(nested("a.", "a", "", count: 32));", "packages are nested"),
            ("message \(String(repeating: "a", count: 513)) {}", "512 bytes"),
            ("message A { extensions \(ranges) [a = 1]; }", "share their options"),
            (String(repeating: " ", count: SchemaLimits.textByteCount + 1), "1048576 bytes"),
            ("option a = {\(nested("a {", wide, "}", count: 30))};", "when it is printed"),
        ]
        for (text, cause) in texts {
            let reason = refusal(try schema(text))
            #expect(reason.hasPrefix("limit: ") && reason.contains(cause), "\(reason)")
        }
    }

    @Test func longChainsAndDenseNetsOfImportsAreRefused() {
        let chain = (0...100).map { ("\($0)", $0 == 0 ? "" : "import '\($0 - 1)';") }
        #expect(refusal(try schema("import '99';", chain)) == "accepted")
        #expect(refusal(try schema("import '100';", chain)).hasSuffix("nested more than 100 deep"))
        let imports = (0..<190).map { "import public '\($0)';" }
        let net = imports.indices.map { ("\($0)", imports[..<$0].joined()) }
        #expect(refusal(try schema(imports.joined(), net)).hasSuffix("1000000 times in all"))
    }
}

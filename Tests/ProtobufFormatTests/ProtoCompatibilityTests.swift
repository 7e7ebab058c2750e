import ProtobufFormat
import SchemaFormat
import Testing

struct ProtoCompatibilityTests {
    private func findings(writer: ProtobufSchema, reader: ProtobufSchema) throws -> [String] {
        try reader.incompatibilities(reading: writer, policy: .strict).map { "\($0.rule) \($0.path)" }
    }

    /// The bodies of the writer's and the reader's message, and what is wrong with the change.
    static let changes: [(String, String, String)] = [
        ("optional A a = 1; optional A b = 2;", "repeated A c = 2; optional A d = 3;", ""),
        ("message M {} message N {} enum F { Z = 1; }", "message O {} message N {} message M {}", ""),
        ("map<bool, A> a = 1; optional group G = 2 {}", "", ""),
        ("map<int32, string> a = 1;", "map<int64, bytes> b = 1;", ""),
        ("optional string a = 1;", "repeated bytes a = 1;", ""),
        ("optional A a = 1;", "oneof o { A a = 1; A b = 2; }", ""),
        ("oneof o { A a = 1; A b = 2; }", "oneof p { A a = 1; A b = 2; }", ""),
        ("oneof o { A a = 1; A b = 2; }", "oneof o { A a = 1; } optional A b = 2;", ""),
        ("oneof o { A a = 1; A b = 2; }", "", ""),
        ("message M { message N {} }", "message M {}", "MESSAGE_REMOVED A.M.N"),
        ("optional A a = 1;", "optional bytes a = 1;", "FIELD_KIND_CHANGED A.a"),
        ("repeated A a = 1;", "map<bool, A> a = 1;", "FIELD_KIND_CHANGED A.a"),
        ("optional group G = 1 {}", "optional G g = 1; message G {}", "FIELD_KIND_CHANGED A.g"),
        ("optional A a = 1;", "optional M a = 1; message M {}", "FIELD_NAMED_TYPE_CHANGED A.a"),
        ("map<bool, float> a = 1;", "map<bool, double> a = 1;", "FIELD_SCALAR_KIND_CHANGED A.a"),
        ("repeated int32 a = 1;", "optional int32 a = 1;", "FIELD_NUMERIC_LABEL_CHANGED A.a"),
        ("", "required bool a = 1;", "REQUIRED_FIELD_ADDED A.a"),
        ("required bool a = 1;", "", "REQUIRED_FIELD_REMOVED A.a"),
        ("oneof o { A a = 1; A b = 2; }", "oneof p { A a = 1; }", "ONEOF_FIELD_REMOVED A.b"),
        (
            "optional A a = 1; optional A b = 2;", "oneof o { A a = 1; A b = 2; }",
            "MULTIPLE_FIELDS_MOVED_TO_ONEOF A.o"
        ),
        (
            "oneof o { A a = 1; } oneof p { A b = 2; }", "oneof o { A a = 1; A b = 2; }",
            "FIELD_MOVED_TO_EXISTING_ONEOF A.o"
        ),
    ]

    @Test(arguments: changes)
    func changesHaveTheirVerdicts(written: String, read: String, expected: String) throws {
        let found = try findings(
            writer: schema("message A { \(written) }"), reader: schema("message A { \(read) }"))
        #expect(found.joined() == expected)
    }

    @Test func typesWithTheSameEncodingCanReplaceEachOther() throws {
        let families = [
            "int32 int64 uint32 uint64 bool E", "sint32 sint64", "string bytes", "fixed32 sfixed32",
            "fixed64 sfixed64", "float", "double",
        ]
        var schemas: [(String, ProtobufSchema)] = []
        for family in families {
            for type in family.split(separator: " ") {
                schemas.append(
                    (family, try schema("\(proto3) message A { \(type) a = 1; } enum E { X = 0; }")))
            }
        }
        for (written, writer) in schemas {
            for (read, reader) in schemas {
                #expect(try findings(writer: writer, reader: reader).isEmpty == (written == read))
            }
        }
    }

    @Test func importedMessagesAreComparedWhereTheyAreUsed() throws {
        let text = "import 'b'; message A { optional B b = 1; }"
        let writer = try schema(text, [("b", "message B { optional float n = 1; } message Unused {}")])
        let reader = try schema(text, [("b", "message B { map<bool, B> n = 1; }")])
        let expected = Incompatibility(
            path: "B.n", rule: "FIELD_KIND_CHANGED",
            problem: "Field 1 is map<bool, B> for the reader, but float for the writer.",
            remedy: "Keep the type, or add a field with a new number and reserve the old one.")
        #expect(try reader.incompatibilities(reading: writer, policy: .strict) == [expected])
    }

    @Test func aChangedPackageIsReportedOnce() throws {
        let text = "message A { optional A a = 1; }"
        #expect(
            try findings(writer: schema(text), reader: schema("package p;" + text)) == [
                "PACKAGE_CHANGED package"
            ])
    }

    @Test func longChainsAreComparedAndLongListsCut() throws {
        let chain = try schema(
            (0..<5000).map { "message M\($0) { optional M\(($0 + 1) % 5000) m = 1; }" }.joined())
        #expect(try findings(writer: chain, reader: chain).isEmpty)
        #expect(try findings(writer: chain, reader: schema("")).count == SchemaLimits.incompatibilityCount)
    }

    @Test func aComparisonWithTooManyPairsIsRefused() throws {
        let fields = (1...5000).map { "optional bool f\($0) = \($0);" }.joined()
        let small = (1...500).map { ("\($0)", "package p\($0); message B {}") }
        let imports = small.map { "import '\($0.0)';" }.joined()
        let writer = try schema(
            "\(imports) message A { \((1...500).map { "optional p\($0).B b\($0) = \($0);" }.joined()) }",
            small)
        let uses = (1...500).map { "optional B b\($0) = \($0);" }.joined()
        let reader = try schema("message A { \(uses) } message B { \(fields) }")
        #expect(refusal(try findings(writer: writer, reader: reader)).hasPrefix("limit: comparing"))
    }
}

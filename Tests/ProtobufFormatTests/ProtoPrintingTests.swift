import ProtobufFormat
import SchemaFormat
import Testing
import TextFormats

struct ProtoPrintingTests {
    private static let shop = #"""
        syntax = 'proto2'; import public "google/type/date.proto"; import "google/type/money.proto";
        package shop; option java_package = "a" 'b'; option go_package = "it's\x01\ud83d\ude00";
        service Till { rpc Pay(Order) returns (stream Order) { option deprecated = true; } }
        enum Size { LARGE = 0x2; SMALL = 1; reserved 9 to max, 4 to 4; }
        message Order {
          message Line { optional Size size = 1; message Note {} } // A comment.
          oneof payer { string user = 5; bytes card = 4; }
          optional int32 count = 3 [json_name = "n", default = 010, deprecated = true];
          map<string,Line> lines = 2; extensions 100 to max; reserved "b", "a";
        }
        extend Order { repeated group Gift = 100 {} }
        """#

    @Test func theCanonicalFormKeepsNamesAndTheOrderOfFields() throws {
        let expected = #"""
            syntax = "proto2";
            package shop;

            import "google/type/money.proto";
            import public "google/type/date.proto";

            option java_package = "ab";
            option go_package = "it\'s\001😀";

            message Order {
              reserved "b", "a";

              optional int32 count = 3 [
                deprecated = true,
                default = 010,
                json_name = "n"
              ];
              map<string, Line> lines = 2;

              oneof payer {
                string user = 5;
                bytes card = 4;
              }

              extensions 100 to max;

              message Line {
                optional Size size = 1;
            \#("  ")
                message Note {}
              }
            }
            enum Size {
              reserved 9 to max, 4 to 4;
              LARGE = 2;
              SMALL = 1;
            }

            extend Order {
              repeated group Gift = 100 {}
            }

            service Till {
              rpc Pay (Order) returns (stream Order) {
                option deprecated = true;
              };
            }

            """#
        #expect(try schema(Self.shop).text(.canonical) == expected)
        #expect(try schema(expected).text(.canonical) == expected)
    }

    @Test func aTextAndItsDescriptorHaveTheSameNormalizedForm() throws {
        let normalized = try schema(Self.shop).text(.normalized)
        let expected = #"""
            package shop; import "google/type/money.proto"; import public "google/type/date.proto";
            option go_package = "it\'s\001😀"; option java_package = "ab";
            message Order { reserved "a"; reserved "b"; map<string, .shop.Order.Line> lines = 2;
            optional int32 count = 3 [ default = 8, deprecated = true, json_name = "n" ];
            oneof payer { bytes card = 4; string user = 5; } extensions 100 to max;
            message Line { optional .shop.Size size = 1; message Note {} } }
            enum Size { reserved 4; reserved 9 to max; SMALL = 1; LARGE = 2; }
            extend .shop.Order { repeated group Gift = 100 {} }
            service Till { rpc Pay (.shop.Order) returns (stream .shop.Order) { option deprecated = true; }; }
            """#
        #expect(oneLine(normalized) == oneLine(expected))
        #expect(try schema(normalized).text(.normalized) == normalized)
        #expect(try schema(schema(Self.shop).text(.serialized) + "\n").text(.normalized) == normalized)
    }

    @Test func normalizingJoinsThePartsOfCustomOptions() throws {
        let text = """
            package p; import "google/protobuf/descriptor.proto";
            option (rule).next.n = 2.50f; option (unknown).a = 0x10;
            option (.p.rule) = { next < n: [1e2] >; n: [0.0001] none: [] };
            message Rule { repeated float n = 1; Rule next = 2; }
            extend google.protobuf.FileOptions { Rule rule = 5000; }
            """
        let expected = "option (p.rule) = { n: 0.0001, next: { n: [ 2.5, 100 ] } }; option (unknown).a = 16;"
        #expect(oneLine(try schema(proto3 + text).text(.normalized)).contains(expected))
    }

    @Test func descriptorsCarryStandardOptionsAndThoseOfConfluent() throws {
        let text = """
            message A { optional bytes a = 1 [(mine) = 1, (confluent.field_meta).tags = "PII", ctype = CORD,
              (confluent.field_meta) = { params { key: "scale" value: "2" } doc: "Net" }, default = 0]; }
            """
        let expected = """
            message A { optional bytes a = 1 [ ctype = CORD, (confluent.field_meta) = { doc: "Net",
            params: [ { value: "2", key: "scale" } ], tags: [ "PII" ] }, default = "0" ]; }
            """
        #expect(oneLine(try schema(schema(text).text(.serialized)).text(.canonical)) == oneLine(expected))
    }

    @Test func theMapEntriesOfADescriptorKeepTheirMessageIndexes() throws {
        let text = """
            message A { repeated MEntry m = 1;
              message MEntry { option map_entry = true; bool key = 1; A value = 2; } message B {} }
            """
        let stored = try schema(schema(schema(proto3 + text).text(.serialized)).text(.canonical))
        #expect(try stored.selector(ofMessage: "A.B") == [4, 0, 2])
        #expect(try stored.json(bytes("00 0a 00")) == #"{"m":{"false":{}}}"#)
    }

    @Test func aGroupInADescriptorDoesNotShiftTheIndexesAfterIt() throws {
        // This is the descriptor of `message A { optional group G = 1 {} message B {} }`.
        let descriptor = "22 19 0a 01 41 12 0a 0a 01 67 18 01 28 0a 32 01 47 1a 03 0a 01 47 1a 03 0a 01 42"
        for form in [SchemaForm.canonical, .normalized, .serialized] {
            let stored = try schema(schema(Base64.text(bytes(descriptor))).text(form))
            #expect(stored.name([4, 0, 2]) == "A.B")
            #expect(try stored.json(bytes("00 0b 0c")) == #"{"g":{}}"#)
        }
    }

    @Test(arguments: [
        ("22 05", "is no file descriptor"),
        ("62 08 65 64 69 74 69 6f 6e 73", "editions are not supported"),
        ("50 00", "has no import 0"),
        ("12 02 61 3b", #"invalid package "a;""#),
        ("22 04 0a 02 41 7b", #"invalid name "A{""#),
        ("22 0c 0a 01 41 12 07 0a 01 61 28 05 48 00", "oneof that does not exist"),
        ("22 0d 0a 01 41 12 08 0a 01 61 28 05 3a 01 5d", "invalid default"),
        ("22 0f 0a 01 41 12 0a 0a 01 61 18 01 28 0a 32 01 41", "a message of its name beside it"),
        ("22 03 0a 01 41 22 03 0a 01 41", "already defined"),
    ])
    func faultyDescriptorsAreRefusedWithoutALine(descriptor: String, cause: String) {
        let reason = refusal(try schema(Base64.text(bytes(descriptor))))
        #expect(reason.contains(cause) && !reason.contains("column"), "\(reason)")
    }

    private func oneLine(_ text: String) -> String {
        text.split(whereSeparator: \.isWhitespace).joined(separator: " ")
    }
}

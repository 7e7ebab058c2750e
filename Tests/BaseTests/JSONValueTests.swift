import Base
import Foundation
import Testing
import TextFormats

@Suite("JSON that is read")
struct JSONValueTests {
    private static func parse(_ text: String) -> JSONValue? { JSONValue(parsing: Array(text.utf8)) }

    @Test(
        "Values are what they say",
        arguments: [
            (" null ", JSONValue.null), ("true", .bool(true)), ("-12", .integer(-12)), ("0", .integer(0)),
            ("9223372036854775807", .integer(.max)),
            ("9223372036854775808", .number(9_223_372_036_854_775_808)),
            ("1.5", .number(1.5)), ("-2e3", .number(-2000)), ("1E+2", .number(100)), ("0.0", .number(0)),
            (#""a\"\\\/\b\f\n\r\t""#, .text("a\"\\/\u{8}\u{C}\n\r\t")), (#""\u00e9\u20AC""#, .text("é€")),
            (#""\ud83d\ude42""#, .text("🙂")), ("\"\u{7f}é\"", .text("\u{7f}é")),
            ("[1,[],{}]", .array([.integer(1), .array([]), .object([:])])),
            (#"{"a" : 1 , "b":[null]}"#, .object(["a": .integer(1), "b": .array([.null])])),
        ])
    func values(_ text: String, _ value: JSONValue) {
        #expect(Self.parse(text) == value)
    }

    @Test(
        "What is no JSON is refused",
        arguments: [
            "", " ", "nul", "truee", "+1", "01", "-", "1.", ".5", "1e", "1e999", "0x1", "NaN", "\"", "\"\\",
            "\"\\x\"", "\"\\u12\"", "\"\\u12g4\"", "\"\\ud83d\"", "\"\\ud83dx\"", "\"\\ud83d\\u0041\"",
            "\"\\ude42\"", "\"\u{1}\"", "[", "[1", "[1,", "[1,]", "[,1]", "{", "{1:2}", "{\"a\"}", "{\"a\":}",
            "{\"a\":1,}", "{\"a\":1,\"a\":2}", "1 2", "[[[[[[[[[1]]]]]]]]]",
        ])
    func refused(_ text: String) {
        #expect(Self.parse(text) == nil)
    }

    @Test("Keys that are equivalent in Unicode but differ in their bytes are two keys")
    func equivalentKeys() {
        let both = Self.parse(#"{"K":1,"\u212A":2}"#)
        #expect(both?["K"] == .integer(1) && both?["\u{212A}"] == .integer(2))
        #expect(Self.parse(#"{"\u212A":2}"#)?["K"] == nil)
    }

    @Test("Bytes that are not UTF-8 are refused")
    func notText() {
        #expect(JSONValue(parsing: [0x22, 0xFF, 0x22]) == nil)
        #expect(JSONValue(parsing: [0xFF]) == nil)
    }

    @Test("What is refused is told with its place")
    func place() {
        do {
            _ = try JSONValue.parse(Array("[1, x]".utf8))
            Issue.record("it was read")
        } catch {
            #expect(error.line == 1 && error.column == 5)
        }
    }

    @Test("What JSONText writes is read as it was, and Foundation reads the same")
    func roundTrip() throws {
        var random = SeededGenerator(seed: 7)
        for _ in 0..<2_000 {
            let count = Int.random(in: 0..<12, using: &random)
            let scalars = (0..<count).map { _ -> Unicode.Scalar in
                let number = UInt32.random(in: 0..<0x11000, using: &random)
                return Unicode.Scalar(number % 3 == 0 ? number : number % 128) ?? "x"
            }
            var text = ""
            text.unicodeScalars.append(contentsOf: scalars)
            let number = Int64.random(in: .min ... .max, using: &random)
            var json = JSONText()
            json.object { json in
                json.field("text", text)
                json.array("numbers") { $0.value(number) }
            }
            let value = try #require(JSONValue(parsing: json.bytes))
            #expect(value == .object(["text": .text(text), "numbers": .array([.integer(number)])]))
            let theirs = try JSONSerialization.jsonObject(with: Data(json.bytes)) as? [String: Any]
            #expect(theirs?["text"] as? String == text)
        }
    }
}

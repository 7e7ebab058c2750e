import Base
import Foundation
import Testing
import TextFormats

@Suite("JSON that is read")
struct JSONParsingTests {
    private static func parse(_ text: String) -> OrderedJSON? { OrderedJSON(parsing: Array(text.utf8)) }

    @Test("Values are what they say")
    func values() {
        #expect(Self.parse(" null ")?.isNull == true && Self.parse("true")?.boolean == true)
        for (text, number) in [("-12", -12), ("0", 0), ("9223372036854775807", Int64.max)] {
            #expect(Self.parse(text)?.integer == number)
        }
        let reals: [(String, Double)] = [
            ("9223372036854775808", 9_223_372_036_854_775_808), ("1.5", 1.5), ("-2e3", -2000), ("1E+2", 100),
            ("0.0", 0),
        ]
        for (text, number) in reals {
            #expect(Self.parse(text)?.double == number)
            #expect(Self.parse(text)?.integer == nil)
        }
        for (text, value) in [
            (#""a\"\\\/\b\f\n\r\t""#, "a\"\\/\u{8}\u{C}\n\r\t"), (#""\u00e9\u20AC""#, "é€"),
            (#""\ud83d\ude42""#, "🙂"), ("\"\u{7f}é\"", "\u{7f}é"),
        ] { #expect(Self.parse(text)?.text == value) }
        #expect(Self.parse("[1, [], {}]")?.printed == "[1,[],{}]")
        #expect(Self.parse(#"{"b" : 1 , "a":[null]}"#)?.printed == #"{"b":1,"a":[null]}"#)
    }

    @Test("Only documents must have numbers within the range of Double")
    func hugeNumbers() throws {
        #expect(Self.parse(String(repeating: "9", count: 308))?.double == 1e308)
        for text in ["1e999", String(repeating: "9", count: 309)] {
            #expect(Self.parse(text) == nil)
            #expect(try OrderedJSON.parse(Array(text.utf8), maximumDepth: 1).printed == text)
        }
    }

    @Test("The check of the grammar accepts repeated keys and unpaired surrogates, but no broken text")
    func grammar() {
        for text in [#"{"a":1,"a":2}"#, #""\ud83d""#, #""\ude42x""#, " [1e999] "] {
            #expect(OrderedJSON.isWellFormed(Array(text.utf8), maximumDepth: 2), "\(text)")
        }
        for text in ["", "[[1]]", "[1,]", "01", #""\u12g4""#, #""\x""#, "\"\n\"", "1 2", "\u{FEFF}1"] {
            #expect(!OrderedJSON.isWellFormed(Array(text.utf8), maximumDepth: 2), "\(text)")
        }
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
        #expect(both?["K"]?.integer == 1 && both?["\u{212A}"]?.integer == 2)
        #expect(Self.parse(#"{"\u212A":2}"#)?["K"] == nil)
    }

    @Test("Bytes that are not UTF-8 are refused")
    func notText() {
        #expect(OrderedJSON(parsing: [0x22, 0xFF, 0x22]) == nil)
        #expect(OrderedJSON(parsing: [0xFF]) == nil)
    }

    @Test("What is refused is told with its place")
    func place() {
        do {
            _ = try OrderedJSON.parseDocument(Array("[1, x]".utf8))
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
            let value = try #require(OrderedJSON(parsing: json.bytes))
            #expect(value.fields?.count == 2 && value["text"]?.text == text)
            #expect(value["numbers"]?.array?.map(\.integer) == [number])
            let theirs = try JSONSerialization.jsonObject(with: Data(json.bytes)) as? [String: Any]
            #expect(theirs?["text"] as? String == text)
        }
    }
}

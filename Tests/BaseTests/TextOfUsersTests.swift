import Base
import Testing
import TextFormats

@Suite("text files and messages")
struct TextOfUsersTests {
    private func utf16(_ text: String, _ isBigEndian: Bool) -> [UInt8] {
        text.utf16.flatMap { unit in
            let bytes = [UInt8(truncatingIfNeeded: unit >> 8), UInt8(truncatingIfNeeded: unit)]
            return isBigEndian ? bytes : bytes.reversed()
        }
    }

    @Test("a text is the same in every encoding that has a byte order mark, and in UTF-16 without one")
    func encodings() {
        let text = "a=\u{F6}\u{4E2D}\u{1F642}\r\n"
        let plain = Array(text.utf8)
        #expect(TextEncoding.utf8(plain) == plain)
        #expect(TextEncoding.utf8([0xEF, 0xBB, 0xBF] + plain) == plain)
        for isBigEndian in [false, true] {
            #expect(TextEncoding.utf8(utf16("\u{FEFF}" + text, isBigEndian)) == plain)
            #expect(TextEncoding.utf8(utf16(text, isBigEndian)) == plain)
        }
        for short in [[], [0xEF], [0xEF, 0xBB], [0xFF], [0x00], [0x61, 0x00]] as [[UInt8]] {
            _ = TextEncoding.utf8(short)
        }
        #expect(TextEncoding.utf8([0xFF, 0xFE, 0x61]) == Array("\u{FFFD}".utf8))
    }

    @Test("UTF-16 in pieces of any size is the same text", arguments: 1...7)
    func pieces(size: Int) {
        let text = "line \u{1F642}\u{F6}\n"
        let bytes = utf16(text, false)
        var decoder = UTF16Decoder(.utf16LittleEndian)
        var result: [UInt8] = []
        for start in stride(from: 0, to: bytes.count, by: size) {
            result += decoder.decode(bytes[start..<min(start + size, bytes.count)])
        }
        #expect(String(decoding: result + decoder.finish(), as: UTF8.self) == text)
    }

    @Test(
        "what cannot be seen is written out in messages",
        arguments: [
            ("7d", #""7d""#), ("\"7d\"", #""\"7d\"""#), ("7d\u{A0}", #""7d\u{A0}""#),
            ("a\tb\n", #""a\tb\n""#),
            ("\u{FEFF}a", #""\u{FEFF}a""#), ("gr\u{F6}\u{DF}e", "\"gr\u{F6}\u{DF}e\""),
            ("\u{1B}[31m", #""\u{1B}[31m""#),
            ("C:\\data", #""C:\data""#), ("\u{202E}x", #""\u{202E}x""#),
        ])
    func visible(text: String, shown: String) { #expect(quotedText(text) == shown) }

    @Test("names show letters that only look like ASCII, bytes those that are no text, and both end")
    func names() {
        #expect(quotedText("p\u{430}th", isName: true) == #""p\u{430}th""#)
        #expect(quotedText([0x61, 0xFF, 0x22][...]) == #""a\xFF\"""#)
        #expect(
            quotedText(Array(repeating: 0x61, count: 41)[...]) == "\"" + String(repeating: "a", count: 40)
                + "...\"")
        let umlauts = Array(("a" + String(repeating: "\u{F6}", count: 40)).utf8)
        #expect(quotedText(umlauts[...]) == "\"a" + String(repeating: "\u{F6}", count: 19) + "...\"")
        #expect(quotedText("abc", limit: 2) == #""ab...""#)
    }

    @Test(
        "a refused value is told what does not belong to it",
        arguments: [
            ("\"7d\"", "remove the quotes"), ("'7d'", "remove the quotes"),
            ("\u{201C}7d\u{201D}", "remove the quotes"),
            ("7\u{A0}", "remove a non-breaking space from it"),
            ("7\u{2060}", "remove the character U+2060 from it"),
            ("3 # three", "write the comment on a line of its own"), ("7 d", nil), ("\"", nil), ("", nil),
        ] as [(String, String?)])
    func hints(text: String, hint: String?) { #expect(typingHint(text) == hint) }

    @Test("JSON that people typed is refused with the place")
    func json() {
        func error(_ text: String) -> String {
            do throws(JSONError) {
                _ = try OrderedJSON.parseDocument(Array(text.utf8))
                return "accepted"
            } catch {
                return "\(error)"
            }
        }
        #expect(error("\u{FEFF}{}") == "accepted")
        #expect(error("{\n  \"a\": 1,\n}") == #"unexpected "}" in line 3, column 1"#)
        #expect(
            error("{\"a\": 1, \"a\": 2}") == #"unexpected the key "a" a second time in line 1, column 16"#)
        #expect(error("[1, ") == "unexpected end in line 1, column 5")
    }
}

@Suite("Java's properties files")
struct JavaPropertiesTests {
    private func read(_ bytes: [UInt8]) throws -> [String] {
        try JavaProperties(parsing: bytes, allowsRepetition: true).entries.map {
            "\($0.line) \($0.key)=\($0.value)"
        }
    }

    @Test(
        "lines end in every way, and bytes beyond ASCII are what the byte order mark says",
        arguments: [
            ("a=1\nb=2", ["1 a=1", "2 b=2"]), ("a=1\r\nb=2\r\n", ["1 a=1", "2 b=2"]),
            ("a=1\rb=2\r", ["1 a=1", "2 b=2"]), ("\u{FEFF}a=1\r\n# x\r\nb=2", ["1 a=1", "3 b=2"]),
            ("\u{FEFF}a=\u{F6}\u{4E2D}", ["1 a=\u{F6}\u{4E2D}"]), ("a=\u{F6}", ["1 a=\u{C3}\u{B6}"]),
            ("a=1\na=2", ["1 a=1", "2 a=2"]), ("\\\n\na=1", ["3 a=1"]),
            ("a=b\\\n  c\nd", ["1 a=bc", "3 d="]),
            ("", []),
        ])
    func lines(text: String, expected: [String]) throws { #expect(try read(Array(text.utf8)) == expected) }

    @Test("the last line of a key counts where it may be repeated")
    func repeated() throws {
        let properties = try JavaProperties(parsing: Array("a=1\na=2".utf8), allowsRepetition: true)
        #expect(properties["a"] == "2")
        let error = #expect(throws: JavaPropertiesError.self) {
            try JavaProperties(parsing: Array("a=1\na=2".utf8))
        }
        #expect(error?.description == #"line 2: "a" is set a second time"#)
    }

    @Test("what is written is read again, also when it came behind a byte order mark")
    func roundTrips() throws {
        let text = "\u{FEFF}path=/gr\u{F6}\u{4E2D}\u{1F642} x\nkey\\ a=\\ b"
        let properties = try JavaProperties(parsing: Array(text.utf8))
        #expect(properties["path"] == "/gr\u{F6}\u{4E2D}\u{1F642} x" && properties["key a"] == " b")
        #expect(try JavaProperties(parsing: properties.encoded()).entries == properties.entries)
    }
}

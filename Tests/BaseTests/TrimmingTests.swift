import Base
import Testing

@Suite struct TrimmingTests {
    @Test(
        "Java's rule removes control characters, and Unicode's removes all kinds of space",
        arguments: [
            ("", "", ""), (" \t\r\n", "", ""), (" a é\r\n", "a é", "a é"), ("\u{1}a\0", "a", "\u{1}a\0"),
            ("\u{A0}a\u{2003}", "\u{A0}a\u{2003}", "a"), (" \u{301}a", "\u{301}a", "a"),
        ])
    func rules(text: String, java: String, unicode: String) {
        #expect(trimmingAsInJava(text) == java)
        #expect(trimmingWhitespace(text) == unicode)
    }
}

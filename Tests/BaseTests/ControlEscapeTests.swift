import Base
import CommandLineKit
import Testing

@Suite struct ControlEscapeTests {
    @Test("control characters become escapes, and other text stays as it is")
    func escapes() {
        #expect(escapingControls("a\r\nb\t\u{1B}[31m\u{7F}") == #"a\r\nb\t\u001b[31m\u007f"#)
        #expect(escapingControls("\u{9B}2J\u{2028}\u{202E}") == #"\u009b2J\u2028\u202e"#)
        let plain = #"grün € © "a\b" 👩‍💻"#
        #expect(escapingControls(plain) == plain)
    }

    @Test("a table escapes its cells and titles before it measures them")
    func table() {
        var table = TextTable(columns: [("a\n", .left), ("n", .right)])
        table.append(["x\ny\u{1B}", "1"])
        #expect(table.lines == [#"a\n         n"#, #"x\ny\u001b  1"#])
    }
}

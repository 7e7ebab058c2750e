import Foundation
import Testing

@testable import AdminCommands
@testable import DMQProgram

/// The manual pages that `tools/package` generates with `dmq`.
@Suite("Manual pages")
struct ManualPageTests {
    @Test("there is a manual page for each command, with all of its options")
    func manualPages() async throws {
        let folder = TemporaryDirectory()
        #expect(await Program.run(["help", "--man-pages", folder.path]) == 0)
        let names = try FileManager.default.contentsOfDirectory(atPath: folder.path).sorted()
        #expect(names == (["dmq.1"] + Program.commands.map { "dmq-\($0.description.name).1" }).sorted())
        let page = try String(contentsOfFile: folder / "dmq-topic.1", encoding: .utf8)
        for word in [".SS \"dmq topic create\"", "\\-\\-partitions", "\\-\\-bootstrap", "Example: "] {
            #expect(page.contains(word), "\(word) is missing")
        }
    }

    @Test("text with a meaning in roff is escaped")
    func roff() {
        #expect(RoffText.escaped(".TH is 'x' a\\b -c") == "\\&.TH is 'x' a\\eb \\-c")
        var text = RoffText()
        text.item("say \"hi\"", "'quoted'")
        #expect(text.text == ".TP\n.B \"say \"\"hi\"\"\"\n\\&'quoted'\n")
    }
}

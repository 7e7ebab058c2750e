import Foundation
import Testing

@testable import AdminCommands
@testable import DMQProgram

/// The files that `tools/package` generates with `dmq`.
@Suite("Files of packages")
struct InstalledFilesTests {
    private func dmq(_ arguments: [String]) throws -> Finished {
        try Programs.run(Programs.built("dmq"), arguments)
    }

    @Test("the generated settings file is valid, with all of its defaults and with the settings of --set")
    func settings() throws {
        let folder = TemporaryDirectory()
        let printed = try dmq(["server", "--print-config", "--set", "log.dirs=/var/lib/dmq"])
        #expect(printed.status == 0)
        #expect(printed.lines.filter { !$0.hasPrefix("#") } == ["log.dirs=/var/lib/dmq"])
        // Defaults become settings of their own. Those without a value cannot be in effect.
        let active = printed.lines.map { line in
            let isDefault = line.contains(/^#[a-z][a-z0-9.]*=./)
            return isDefault ? String(line.dropFirst()) : line
        }
        #expect(active.count { !$0.hasPrefix("#") } > 100)
        let path = folder / "server.properties"
        try active.joined(separator: "\n").write(toFile: path, atomically: true, encoding: .utf8)
        let checked = try dmq(["server", "--check", "--config", path])
        #expect(!checked.text.contains("error:") && !checked.text.contains("mistake:"), "\(checked.text)")
    }

    @Test("there is a manual page for each command, with all of its options")
    func manualPages() throws {
        let folder = TemporaryDirectory()
        #expect(try dmq(["help", "--man-pages", folder.path]).status == 0)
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

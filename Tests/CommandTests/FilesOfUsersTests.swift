import Foundation
import Testing

/// Files as people have them, for `dmq produce` and `dmq server`.
@Suite("files of users")
struct FilesOfUsersTests {
    @Test("dmq produce writes the same records from every kind of text file, and all bytes with --raw")
    func windows() throws {
        let broker = try BrokerProcess()
        let text = "gr\u{F6}\u{DF}e\r\n\r\nlast"
        let file = broker.directory / "file"
        let mark = "\u{FEFF}"
        let files: [Data?] = [
            Data(text.utf8), Data((mark + text).utf8), Data(text.replacing("\r\n", with: "\n").utf8),
            (mark + text).data(using: .utf16LittleEndian), (mark + text).data(using: .utf16BigEndian),
        ]
        for (number, data) in files.enumerated() {
            try #require(data).write(to: URL(fileURLWithPath: file))
            let written = try broker.dmq("produce", "t\(number)", "--file", file)
            #expect(written.status == 0 && written.errors.isEmpty, "\(written.errors)")
            #expect(
                try broker.dmq("consume", "t\(number)", "-e").text == "gr\u{F6}\u{DF}e\n\nlast\n",
                "file \(number)")
        }
        try broker.dmq(["produce", "raw", "--raw"], input: Data((mark + "a\r\nb\r\n").utf8))
        #expect(try broker.dmq("consume", "raw", "-e").output == Data((mark + "a\r\nb\r\n").utf8))
        try broker.dmq("produce", "whole", "--whole-file", "--file", file)
        #expect(try broker.dmq("consume", "whole", "-e", "-f", "%v").output == files[4])
    }

    @Test("a file that cannot be read does not create a topic, nor does a name that collides")
    func noTopic() throws {
        let broker = try BrokerProcess()
        let missing = try broker.dmq("produce", "t", "--file", broker.directory / "missing")
        #expect(missing.status == 1 && missing.errors.contains("there is no file"))
        let folder = try broker.dmq("produce", "t", "--file", broker.directory.path)
        #expect(folder.status == 1 && folder.errors.contains("is a directory"))
        #expect(try broker.dmq("topic", "list").text == "")
        try broker.dmq("topic", "create", "a.b")
        let collision = try broker.dmq("produce", "a_b", input: "x\n")
        #expect(
            collision.status == 1 && collision.errors.contains("collides with that of topic a.b"),
            "\(collision.errors)")
    }

    @Test("settings of topics take units, and times are relative to now")
    func units() throws {
        let broker = try BrokerProcess()
        try broker.dmq("topic", "create", "t", "-c", "retention.ms=1h30m")
        #expect(try broker.dmq("config", "get", "--topic", "t", "retention.ms").text == "5400000\n")
        #expect(
            try broker.dmq("config", "set", "--topic", "t", "retention.ms=7d", "retention.bytes=1.5 GB")
                .status == 0)
        #expect(
            try broker.dmq("config", "get", "--topic", "t", "retention.ms", "retention.bytes").lines
                == ["retention.ms=604800000", "retention.bytes=1500000000"])
        try broker.dmq("produce", "t", "--timestamp", "1 hour ago", input: "old\n")
        try broker.dmq("produce", "t", input: "new\n")
        let times = try broker.dmq("consume", "t", "-e", "-f", "%T\\n").lines.compactMap { Int($0) }
        #expect(times.count == 2 && (3_600_000..<3_700_000).contains(times[1] - times[0]), "\(times)")
    }

    @Test("dmq server --check tells mistakes, errors and ignored keys, and starts nothing")
    func check() throws {
        let directory = TemporaryDirectory()
        func check(_ text: String, _ arguments: String...) throws -> Finished {
            let file = directory / "server.properties"
            try Data(text.utf8).write(to: URL(fileURLWithPath: file))
            return try Programs.run(
                Programs.built("dmq"),
                ["server", "--check", "--config", file, "--data-dir", directory / "data"] + arguments)
        }
        let good = try check("num.io.threads=8\r\nnum.partitions=3\r\n")
        #expect(good.status == 0 && good.lines.last == "the settings are valid" && good.lines.count == 3)
        let misspelled = try check("num.partitons=3\nnode.id=1\nnode.id=2")
        #expect(
            misspelled.status == 1
                && misspelled.lines.last == "0 errors, 2 mistakes; a broker starts all the same")
        let bad = try check("listeners=SSL://:9093\n")
        #expect(bad.status == 1 && bad.text.contains("listener SSL has no certificate"))
        #expect(try check("", "--set", "log.retention=7").text.contains("did you mean log.retention.ms?"))
        #expect(!FileManager.default.fileExists(atPath: directory / "data"))
    }
}

import ClusterTools
import CommandLineKit
import RecordFormat
import Testing

@testable import AdminCommands
@testable import DMQProgram
@testable import RecordCommands

/// Formats and separators of `dmq produce` and `dmq consume`, and what the command line refuses.
@Suite struct MessageCommandTests {
    private func formatted(_ format: String, _ record: Record) throws -> String {
        var builder = RecordBatchBuilder(baseOffset: record.offset)
        builder.append(record)
        let batch = try builder.finish(compressor: Compressor())
        let header = try RecordBatchHeader(parsing: batch.span.bytes)
        var cursor = try RecordCursor(batch.span.bytes, header: header, decompressor: Decompressor())
        var output: [UInt8] = []
        let formatter = try RecordFormatter(format)
        while let view = try cursor.next() {
            formatter.append(view, TopicPartition(topic: "events", partition: 3), to: &output)
        }
        return String(decoding: output, as: UTF8.self)
    }

    private let record = Record(
        offset: Offset(12), timestamp: Timestamp(1_700_000_000_123), key: Array("k".utf8),
        value: Array("hello".utf8),
        headers: [RecordHeader("a", Array("1".utf8)), RecordHeader("b", nil)])

    @Test(
        "a format puts the parts of a record where it says",
        arguments: [
            ("%v\\n", "hello\n"), ("%s", "hello"), ("%t/%p@%o", "events/3@12"), ("%k=%v", "k=hello"),
            ("%K %S", "1 5"), ("%T", "1700000000123"), ("%D", "2023-11-14T22:13:20.123Z"),
            ("%h", "a=1,b=NULL"),
            ("100%%\\t\\x41", "100%\tA"), ("", ""), ("%R%v", "\0\0\0\u{5}hello"),
        ])
    func formats(format: String, expected: String) throws {
        #expect(try formatted(format, record) == expected)
    }

    @Test("null is nothing, and its length -1")
    func null() throws {
        let tombstone = Record(offset: .zero, timestamp: Timestamp(0), key: nil, value: nil)
        #expect(try formatted("[%k][%v]%K,%S", tombstone) == "[][]-1,-1")
    }

    @Test("a format that cannot be is refused", arguments: ["%", "%x", "\\", "\\q", "\\x4"])
    func badFormats(format: String) {
        #expect(throws: CommandLineError.self) { try RecordFormatter(format) }
    }

    @Test("bytes in pieces of any size fall into the same records", arguments: 1...9)
    func splitting(size: Int) {
        for (delimiter, input, expected) in [
            ("\n", "a\nbb\n\nccc", ["a", "bb", "", "ccc"]), ("\n", "a\n", ["a"]), ("\n", "", []),
            ("::", "a::b:c::::d:", ["a", "b:c", "", "d:"]), ("aab", "aaabxaab", ["a", "x"]),
        ] as [(String, String, [String])] {
            var splitter = RecordSplitter(delimiter: Array(delimiter.utf8))
            var found: [String] = []
            let bytes = Array(input.utf8)
            for start in stride(from: 0, to: bytes.count, by: size) {
                let piece = Array(bytes[start..<min(start + size, bytes.count)])
                splitter.append(piece.span.bytes)
                while let record = splitter.next() { found.append(String(decoding: record, as: UTF8.self)) }
            }
            if let rest = splitter.rest() { found.append(String(decoding: rest, as: UTF8.self)) }
            #expect(found == expected, "\(input) by \(delimiter)")
        }
    }

    @Test("lines from Windows lose their carriage return, other ones keep it", arguments: 1...5)
    func carriageReturns(size: Int) {
        for (drops, input, expected) in [
            (true, "a\r\nb\rc\r\n\r\nd\r", ["a", "b\rc", "", "d"]), (false, "a\r\nb", ["a\r", "b"]),
            (true, "a\r\r\n", ["a\r"]),
        ] as [(Bool, String, [String])] {
            var splitter = RecordSplitter(delimiter: [0x0A], dropsCarriageReturns: drops)
            var found: [String] = []
            let bytes = Array(input.utf8)
            for start in stride(from: 0, to: bytes.count, by: size) {
                splitter.append(Array(bytes[start..<min(start + size, bytes.count)]).span.bytes)
                while let record = splitter.next() { found.append(String(decoding: record, as: UTF8.self)) }
            }
            let hasOnlyCarriageReturns = splitter.hasOnlyCarriageReturns
            #expect(!hasOnlyCarriageReturns)
            if let rest = splitter.rest() { found.append(String(decoding: rest, as: UTF8.self)) }
            #expect(found == expected)
        }
        var old = RecordSplitter(delimiter: [0x0A], dropsCarriageReturns: true)
        old.append(Array("a\rb\r".utf8).span.bytes)
        let record = old.next()
        let hasOnlyCarriageReturns = old.hasOnlyCarriageReturns
        #expect(record == nil && hasOnlyCarriageReturns)
    }

    private func parse(_ words: [String]) throws -> ParsedCommand {
        guard case .run(let command) = try CommandLineParser(Program.description).parse(words) else {
            throw CommandLineError.missingSubcommand(known: [])
        }
        return command
    }

    @Test("where reading begins")
    func starts() throws {
        #expect(try ConsumeOptions(parse(["consume", "t"])).start == .earliest)
        #expect(try ConsumeOptions(parse(["consume", "t", "-o", "end"])).start == .latest)
        #expect(try ConsumeOptions(parse(["consume", "t", "--from", "42"])).start == .offset(Offset(42)))
        #expect(try ConsumeOptions(parse(["consume", "t", "-o", "-5"])).start == .last(5))
        #expect(try ConsumeOptions(parse(["consume", "t", "--last", "7"])).start == .last(7))
        #expect(
            try ConsumeOptions(parse(["consume", "--topic", "t", "--from-beginning"])).start == .earliest)
        #expect(
            try ConsumeOptions(parse(["consume", "t", "--from-time", "1970-01-01T00:00:01Z"])).start
                == .timestamp(Timestamp(1000)))
        for words in [
            ["-o", "x"], ["--from-time", "x"], ["--last", "1", "-o", "end"],
            ["--from-beginning", "-o", "end"],
            ["--group", "g", "-p", "1"], ["--group="],
        ] {
            #expect(throws: CommandLineError.self) { try ConsumeOptions(parse(["consume", "t"] + words)) }
        }
    }

    @Test(
        "every command that selects records by time reads dates, numbers and times before now",
        arguments: [
            ["consume", "t", "--from-time"], ["group", "reset-offsets", "g", "--to-time"],
            ["topic", "trim", "t", "--before-time"], ["produce", "t", "--timestamp"],
        ])
    func moments(words: [String]) throws {
        let now: Int64 = 1_000_000_000
        func time(_ text: String) throws -> Int64? {
            try parse(words + [text]).timeIfGiven(String(words[words.count - 1].dropFirst(2)), now: now)
        }
        for text in ["5m", "5m ago", "-5m", "5 minutes ago", "now-5m", "PT5M"] {
            #expect(try time(text) == now - 300_000, "\(text)")
        }
        #expect(try time("7d") == now - 604_800_000)
        #expect(try time("1970-01-01T05:30:01+0530") == 1000)
        #expect(try time("5000") == 5000)
        let error = #expect(throws: CommandLineError.self) { _ = try time("soon") }
        #expect(error?.description.contains("a time such as 2026-01-31T23:59:59Z, 5m") == true)
    }

    @Test("a time before 1970 stands for all records, and not for a special offset")
    func longAgo() throws {
        for text in ["-1", "40000d ago"] {
            #expect(
                try ConsumeOptions(parse(["consume", "t", "--from-time", text])).start
                    == .timestamp(Timestamp(0)))
        }
    }

    @Test("patterns of topics")
    func patterns() {
        let choice = TopicChoice(["a", "events-*", "?b", "x*y*z"])
        #expect(choice.names == ["a"] && choice.patterns.count == 3)
        for name in ["events-", "events-1", "ab", "xyz", "x1y2y3z"] {
            #expect(choice.matches(name), "\(name)")
        }
        for name in ["a", "events", "b", "abb", "xy", "xyzz1", "my-events-1"] {
            #expect(!choice.matches(name), "\(name)")
        }
    }

    @Test("partitions that are not available are listed by reason")
    func unavailable() {
        func partition(_ number: Int32) -> TopicPartition { TopicPartition(topic: "t", partition: number) }
        var unavailable = Unavailable()
        for number: Int32 in [10, 2, 3] {
            unavailable.add(
                partition(number), .unavailable(partition(number), reason: number == 3 ? "gone" : "down"))
        }
        #expect(unavailable.lines == ["not available: t-2, t-10: down", "not available: t-3: gone"])
    }

    @Test("what produce cannot do is refused before anything is sent")
    func produceOptions() throws {
        let options = try ProduceOptions(
            parse([
                "produce", "t", "-z", "zstd", "--acks", "1", "-K", "\\t", "-H", "a=b=c", "--batch", "1MiB",
            ]))
        #expect(options.configuration.codec == .zstd && options.configuration.acknowledgement == .leader)
        #expect(options.keySeparator == [9] && options.configuration.batchByteCount == 1 << 20)
        #expect(options.headers == [RecordHeader("a", Array("b=c".utf8))])
        for words in [
            ["--repeat", "2"], ["-H", "x"], ["-K", "\\q"], ["-K", ":", "-k", "x"], ["--timestamp", "soon"],
        ] {
            #expect(throws: CommandLineError.self) { try ProduceOptions(parse(["produce", "t"] + words)) }
        }
    }

    @Test("every command is in the scripts for shells", arguments: CompletionScript.Shell.allCases)
    func completion(shell: CompletionScript.Shell) {
        let text = CompletionScript(Program.description).text(shell)
        for word in [
            "topic", "create", "produce", "consume", "log-dirs", "partitions", "gzip snappy lz4 zstd",
        ] {
            #expect(text.contains(word))
        }
    }
}

import Base
import CommandLineKit
import TextFormats

let commandLineFuzzers: [Fuzzer] = [
    Fuzzer(
        name: "command-line",
        seeds: {
            [
                Array("write\n--size\n64KiB\n--time=10s\n-n\n5\nfile".utf8),
                Array("write\n--codec\nzstd\n--\n-x".utf8),
                Array("--help".utf8),
            ]
        },
        run: { input in
            let words = input.split(separator: 10, omittingEmptySubsequences: false)
                .map { String(decoding: $0, as: UTF8.self) }
            guard case .run(let parsed) = try CommandLineParser(command).parse(words) else { return }
            // What was accepted can be read without breaking an invariant.
            _ = (
                parsed.byteCount("size"), parsed.duration("time"), parsed.integer("number"),
                parsed.text("codec")
            )
            if parsed.arguments.count > words.count { throw FuzzFailure("more arguments than words") }
        }),
    Fuzzer(
        name: "quantities",
        seeds: {
            [
                "1.5 GB", "1,048,576", "1h 30m", "PT1H30M", "now-5m", "5 minutes ago", "@1769903999.5",
                "2026-01-31T23:59:59,123+0530", "Sat Jan 31 23:59:59 CET 2026", "31/Jan/2026:23:59:59 +0000",
            ].map { Array($0.utf8) }
        },
        run: { input in
            let text = String(decoding: input, as: UTF8.self)
            _ = (ByteCountText.parse(text), DurationText.parse(text), WholeNumberText.parse(text))
            _ = (quotedText(text), quotedText(input[...]), typingHint(text))
            guard let time = try? TimeText.milliseconds(text, now: 0) else { return }
            // A time is the same when it is read again as it is shown.
            guard let shown = CalendarTime.text(ofMilliseconds: time) else { return }
            if try TimeText.milliseconds(shown, now: 0) != time {
                throw FuzzFailure("\(text) became \(shown)")
            }
        }),
    Fuzzer(
        name: "json",
        seeds: {
            [
                Array(#"{"records":[{"key":"a","value":null},{"headers":{"a":"b"},"timestamp":17}]}"#.utf8),
                Array(#"["\ud83d\ude42\u00e9\n\"",-0.5e+10,true,false,[[],{}],9223372036854775807]"#.utf8),
            ]
        },
        run: { input in
            guard let value = OrderedJSON(parsing: input) else { return }
            // What was read can be written, and is then the same.
            let (text, again) = (value.printed, OrderedJSON(parsing: Array(value.printed.utf8)))
            guard let again, isSame(again, value), OrderedJSON.isWellFormed(Array(text.utf8), maximumDepth: 8)
            else { throw FuzzFailure("\(value) became \(text)") }
        }),
]

private func isSame(_ left: OrderedJSON, _ right: OrderedJSON) -> Bool {
    switch (left, right) {
    case (.null, .null): true
    case (.bool(let left), .bool(let right)): left == right
    case (.number(let left), .number(let right)), (.text(let left), .text(let right)):
        left.utf8.elementsEqual(right.utf8)
    case (.array(let left), .array(let right)): left.elementsEqual(right, by: isSame)
    case (.object(let left), .object(let right)):
        left.elementsEqual(right) { $0.key.utf8.elementsEqual($1.key.utf8) && isSame($0.value, $1.value) }
    default: false
    }
}

private let command = CommandDescription(
    name: "tool", summary: "Is parsed.",
    subcommands: [
        CommandDescription(
            name: "write", summary: "Writes.",
            options: [
                CommandOption("size", .byteCount, default: "1KiB", summary: "bytes"),
                CommandOption("time", .duration, default: "1s", summary: "time"),
                CommandOption("number", short: "n", .integer(0...9), default: "1", summary: "number"),
                CommandOption("codec", .choice(["none", "zstd"]), default: "none", summary: "codec"),
            ],
            arguments: CommandArguments("FILE", count: 0...3, "files"))
    ])

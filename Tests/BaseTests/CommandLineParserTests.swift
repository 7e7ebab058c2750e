import Base
import CommandLineKit
import Testing

@Suite struct CommandLineParserTests {
    private static let command = CommandDescription(
        name: "tool", summary: "Does things to files.",
        options: [CommandOption("verbose", short: "v", .flag, summary: "say more")],
        subcommands: [
            CommandDescription(
                name: "write", summary: "Writes.",
                options: [
                    CommandOption(
                        "batch-size", short: "b", .byteCount, default: "64KiB", summary: "bytes a batch"),
                    CommandOption("time", .duration, summary: "how long to run"),
                    CommandOption("records", .integer(1...1000), default: "10", summary: "how many records"),
                    CommandOption("offset", .integer(Int.min...Int.max), summary: "where to start"),
                    CommandOption(
                        "codec", .choice(["none", "gzip", "zstd"]), default: "none",
                        summary: "how to compress"),
                    CommandOption(
                        "property", .text, placeholder: "KEY=VALUE", repeats: true, summary: "a setting"),
                    CommandOption(
                        "target", .text, placeholder: "DIRECTORY", isRequired: true, summary: "where to write"
                    ),
                ],
                arguments: CommandArguments("FILE", count: 0...2, "what to write"),
                examples: [CommandExample("tool write --target /tmp/x", "writes ten records")],
                notes: ["Ends with status 0."]),
            CommandDescription(
                name: "read", summary: "Reads.",
                arguments: CommandArguments("FILE", count: 1...1, "what to read")),
        ])

    private func parse(_ words: String...) throws(CommandLineError) -> ParsedCommand {
        guard case .run(let parsed) = try CommandLineParser(Self.command).parse(words) else {
            Issue.record("help instead of a command")
            throw .missingSubcommand(known: [])
        }
        return parsed
    }

    private func refusal(_ words: String...) -> String {
        do throws(CommandLineError) {
            _ = try CommandLineParser(Self.command).parse(words)
            return "accepted"
        } catch {
            return error.description
        }
    }

    @Test("values attach with a space or an equals sign, to long and short names")
    func spellings() throws {
        for words in [["--batch-size", "1MiB"], ["--batch-size=1MiB"], ["-b", "1MiB"], ["-b=1MiB"]] {
            let request = try CommandLineParser(Self.command).parse(["write", "--target", "t"] + words)
            guard case .run(let parsed) = request else {
                Issue.record("help for \(words)")
                continue
            }
            #expect(parsed.byteCount("batch-size") == 1 << 20)
            #expect(parsed.has("batch-size"))
        }
    }

    @Test("options, defaults, arguments and the path of subcommands arrive")
    func everythingArrives() throws {
        let parsed = try parse(
            "-v", "write", "a", "--target=", "--time", "250us", "--offset", "-1", "--property", "x=1",
            "--property=y=2",
            "--", "-b")
        #expect(parsed.path == ["write"])
        #expect(parsed.arguments == ["a", "-b"])
        #expect(parsed.flag("verbose"))
        #expect(parsed.text("target") == "")
        #expect(parsed.duration("time") == .microseconds(250))
        #expect(parsed.integer("offset") == -1)
        #expect(parsed.texts("property") == ["x=1", "y=2"])
        #expect(parsed.text("codec") == "none")
        #expect(parsed.integer("records") == 10)
        #expect(try parse("write", "--target", "t", "--records", "1_000").integer("records") == 1000)
        #expect(parsed.byteCount("batch-size") == 65536)
        #expect(!parsed.has("batch-size"))
        #expect(try parse("read", "-").durationIfGiven("verbose") == nil)
    }

    @Test("an option of the outer command may follow the subcommand")
    func outerOptionsStayKnown() throws {
        #expect(try parse("read", "x", "--verbose").flag("verbose"))
        #expect(try !parse("read", "x").flag("verbose"))
    }

    @Test("a refusal names the value and what is right instead")
    func refusals() {
        #expect(
            refusal("write", "--batchsize", "1") == "unknown option --batchsize; did you mean --batch-size?")
        #expect(refusal("write", "--zzzzzzz") == "unknown option --zzzzzzz; --help lists the options")
        #expect(refusal("write", "-x") == "unknown option -x; --help lists the options")
        #expect(refusal("wirte") == "unknown command \"wirte\"; did you mean write?")
        #expect(refusal("compact") == "unknown command \"compact\"; there are: write, read")
        #expect(refusal() == "name a command: write, read")
        #expect(refusal("write", "--target", "--verbose") == "--target needs a value: --target DIRECTORY")
        #expect(refusal("write", "--target") == "--target needs a value: --target DIRECTORY")
        #expect(refusal("write") == "--target DIRECTORY is required")
        #expect(refusal("write", "--verbose=yes") == "--verbose takes no value, but was given \"yes\"")
        #expect(refusal("write", "--time", "1s", "--time", "2s") == "--time is given twice")
        #expect(refusal("read") == "FILE is missing")
        #expect(refusal("read", "a", "b") == "unexpected argument \"b\"")
        #expect(
            refusal("write", "--records", "0")
                == "--records cannot be \"0\": it must be a whole number from 1 to 1000")
        #expect(
            refusal("write", "-b", "64KB!")
                == "-b cannot be \"64KB!\": it must be a number of bytes such as 4096, 64KiB or 1GB")
        #expect(
            refusal("write", "-b", "10000000TB")
                == "-b cannot be \"10000000TB\": it is more than the largest value, 9223372036854775807 bytes"
        )
        #expect(
            refusal("write", "--time", "10")
                == "--time cannot be \"10\": it needs a unit, as in 10s or 10ms")
        #expect(
            refusal("write", "--time", "\"10s\"")
                == #"--time cannot be "\"10s\"": it must be a time with its unit such as 250us, 10s or 14d;"#
                + " remove the quotes")
        #expect(
            refusal("write", "--codec", "zst")
                == "--codec cannot be \"zst\": it must be one of none, gzip, zstd, perhaps zstd")
    }

    @Test("help is given anywhere, even beside mistakes made later, and shows everything")
    func help() throws {
        guard
            case .help(let text) = try CommandLineParser(Self.command).parse(["write", "--help", "--bogus"])
        else {
            Issue.record("no help")
            return
        }
        #expect(
            text == """
                Writes.

                usage: tool write --target DIRECTORY [OPTIONS] [FILE...]

                arguments:
                  FILE  what to write

                options:
                  -v, --verbose               say more
                  -b, --batch-size BYTES      bytes a batch [64KiB]
                      --time TIME             how long to run
                      --records NUMBER        how many records [10]
                      --offset NUMBER         where to start
                      --codec none|gzip|zstd  how to compress [none]
                      --property KEY=VALUE    a setting (may be given several times)
                      --target DIRECTORY      where to write (required)
                  -h, --help                  print this text

                examples:
                  tool write --target /tmp/x
                      writes ten records

                Ends with status 0.

                """)
        guard case .help(let outer) = try CommandLineParser(Self.command).parse(["-h"]) else {
            Issue.record("no help")
            return
        }
        #expect(outer.contains("usage: tool COMMAND [OPTIONS]"))
        #expect(outer.contains("  write  Writes.\n  read   Reads."))
        #expect(outer.contains("      --version  print the version"))
    }

    @Test("a program says its version, a subcommand does not")
    func version() throws {
        guard case .help(let text) = try CommandLineParser(Self.command).parse(["--version"]) else {
            Issue.record("no version")
            return
        }
        #expect(text == "tool \(Release.version)\n")
        #expect(refusal("write", "--version").hasPrefix("unknown option --version"))
    }

    @Test("any words are either understood or refused", arguments: 1...200)
    func neverTraps(seed: UInt64) {
        var generator = SeededGenerator(seed: seed)
        let words = [
            "write", "read", "--", "-", "-v", "--verbose", "--target", "--target=", "=", "--=", "", "-b",
            "-b=", "99999999999999999999",
            "1KiB", "--records", "-1", "--codec", "zstd", "--help", "ü", "--ü=1", "-=", "--time",
            "9999999999d",
        ]
        for _ in 0..<50 {
            let line = (0..<(generator.next() % 8)).map { _ in
                words[Int(generator.next() % UInt64(words.count))]
            }
            do throws(CommandLineError) {
                if case .run(let parsed) = try CommandLineParser(Self.command).parse(line) {
                    #expect(line.contains(parsed.path[0]))
                }
            } catch {
                #expect(!error.description.isEmpty)
            }
        }
    }
}

import Base
import CommandLineKit
import Testing

@Suite("Other spellings of options and arguments")
struct CommandLineAliasTests {
    private static let command = CommandDescription(
        name: "tool", summary: "Does things to files.",
        options: [
            CommandOption("count", short: "n", aliases: ["max-records"], .integer(1...9), summary: "how many")
        ],
        arguments: CommandArguments("FILE", count: 1...2, "what to read"))

    private func parse(_ words: String...) throws(CommandLineError) -> ParsedCommand? {
        guard case .run(let parsed) = try CommandLineParser(Self.command).parse(words) else { return nil }
        return parsed
    }

    @Test("an option has the same meaning under all its names, once")
    func aliases() throws {
        #expect(try parse("a", "--max-records", "5")?.integer("count") == 5)
        #expect(try parse("a", "--max-records=5")?.integer("count") == 5)
        #expect(throws: CommandLineError.givenTwice(option: "--count")) {
            try parse("a", "--count", "5", "--max-records", "6")
        }
        #expect(throws: CommandLineError.missingValue(option: "--count", expected: "NUMBER")) {
            try parse("a", "--count", "--max-records")
        }
    }

    @Test("an argument may be written as an option")
    func arguments() throws {
        #expect(try parse("--file", "a", "b")?.arguments == ["a", "b"])
        #expect(try parse("--file=a", "--file=-b")?.arguments == ["a", "-b"])
        #expect(throws: CommandLineError.tooManyArguments(first: "c")) { try parse("a", "b", "--file", "c") }
        #expect(throws: CommandLineError.missingValue(option: "--file", expected: "FILE")) {
            try parse("--file")
        }
    }
}

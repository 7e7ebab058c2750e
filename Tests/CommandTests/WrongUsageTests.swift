import CommandLineKit
import Testing

@testable import DMQProgram

/// Wrong usage of every command in the table ends with status 2, before anything is sent.
@Suite("Wrong usage")
struct WrongUsageTests {
    /// A command with its path, and the options of all commands above it.
    struct Place: CustomTestStringConvertible, Sendable {
        let path: [String]
        let command: CommandDescription
        let options: [CommandOption]

        var testDescription: String { (["dmq"] + path).joined(separator: " ") }

        static let all: [Place] = {
            var places: [Place] = []
            func walk(_ command: CommandDescription, _ path: [String], _ options: [CommandOption]) {
                let all = options + command.options
                places.append(Place(path: path, command: command, options: all))
                for child in command.subcommands { walk(child, path + [child.name], all) }
            }
            walk(Program.description, [], [])
            return places
        }()

        /// Required options and arguments with possible values.
        var minimum: [String] {
            options.filter(\.isRequired).flatMap { ["--\($0.name)", "x"] }
                + (command.arguments.map { Array(repeating: "1", count: $0.count.lowerBound) } ?? [])
        }
    }

    @Test("unknown options, commands and values, and missing or superfluous words", arguments: Place.all)
    func everyCommand(place: Place) async {
        var lines = [["--no-such-option"]]
        if place.command.needsSubcommand { lines += [[], ["no-such-command"]] }
        if let arguments = place.command.arguments {
            // Alone, the word `verify` is the folder of `dmq backup`.
            if arguments.count.lowerBound > 0, place.path != ["backup", "verify"] {
                lines.append(Array(place.minimum.dropLast()))
            }
            if arguments.count.upperBound < 10 {
                lines.append(place.minimum + Array(repeating: "1", count: arguments.count.upperBound + 1))
            }
        } else if place.command.subcommands.isEmpty {
            lines.append(place.minimum + ["superfluous"])
        }
        for option in place.options {
            let value: String? =
                switch option.kind {
                case .flag: nil
                case .text: option.repeats ? nil : ""
                case .integer, .byteCount, .duration, .time, .choice: "none of them"
                }
            switch (option.kind, value) {
            case (.flag, _): lines.append(place.minimum + ["--\(option.name)=1"])
            case (.text, ""?): lines.append(place.minimum + ["--\(option.name)=1", "--\(option.name)=2"])
            case (_, let value?): lines.append(place.minimum + ["--\(option.name)", value])
            default: continue
            }
        }
        for line in lines {
            #expect(await Program.run(place.path + line) == 2, "\(place.path + line)")
        }
    }

    @Test("options of Kafka's tools are accepted")
    func kafkaOptions() throws {
        func parse(_ line: String) throws -> ParsedCommand {
            guard
                case .run(let command) = try CommandLineParser(Program.description).parse(
                    line.split(separator: " ").map(String.init))
            else { throw CommandLineError.missingSubcommand(known: []) }
            return command
        }
        let created = try parse(
            "topic create --bootstrap-server a:1 --topic t --partitions 3 --replication-factor 2")
        #expect(created.text("bootstrap") == "a:1" && created.arguments == ["t"])
        #expect(created.integer("partitions") == 3 && created.integer("replicas") == 2)
        let consumed = try parse("consume --topic t --from-beginning --max-messages 5 --group g")
        #expect(
            consumed.arguments == ["t"] && consumed.integer("count") == 5 && consumed.text("group") == "g")
        #expect(try parse("produce --bootstrap-server=a:1 --topic=t").arguments == ["t"])
        #expect(try parse("group describe --group g").arguments == ["g"])
    }
}

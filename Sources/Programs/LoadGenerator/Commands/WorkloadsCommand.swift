package import CommandLineKit
import SystemIO

/// `dmq-bench workloads`.
package enum WorkloadsCommand {
    package static let description = CommandDescription(
        name: "dmq-bench workloads", summary: "Lists the built-in workloads, or prints one as a file.",
        arguments: CommandArguments("NAME", count: 0...1, "the workload to print"),
        examples: [CommandExample("dmq-bench workloads keyed > mine.yaml", "begins a workload of your own")])

    package static func run(_ command: ParsedCommand) throws {
        if let name = command.arguments.first {
            let choices = BuiltInWorkload.all.map { ($0.name, $0.text) }
            return try StandardStream.output.write(
                GivenValue("NAME", name, origin: "workloads").choice(choices))
        }
        var table = TextTable(columns: [("NAME", .left), ("WORKLOAD", .left)])
        for workload in BuiltInWorkload.all { table.append([workload.name, workload.summary]) }
        try StandardStream.output.write(table.text)
    }
}

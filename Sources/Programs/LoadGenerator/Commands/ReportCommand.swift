import Base
package import CommandLineKit
internal import CommandSupport
import SystemIO

/// `dmq-bench report`.
package enum ReportCommand {
    private static let maximumByteCount = 64 << 20

    package static let description = CommandDescription(
        name: "dmq-bench report", summary: "Shows results side by side in one HTML file.",
        options: [
            CommandOption(
                "output", short: "o", .text, placeholder: "FILE", default: "report.html",
                summary: "the file to write")
        ],
        arguments: CommandArguments(
            "RESULT", count: 1...HTMLReport.maximumResultCount, "result files, whose names become labels"),
        examples: [CommandExample("dmq-bench report dmq.json kafka.json", "compares two runs")])

    package static func run(_ command: ParsedCommand) throws {
        let paths = command.arguments
        let results = try paths.map { path in
            let bytes = try readInput(path, maximumByteCount: maximumByteCount)
            do throws(LoadError) { return try LoadResult(parsing: bytes) } catch {
                throw LoadError.input("\(path): \(error)")
            }
        }
        let (names, output) = (paths.map(baseName), command.text("output"))
        if let file = try? PosixFileSystem().open(output, .read), paths.contains(where: file.isNamed) {
            throw LoadError.input("the report would replace the result \(output)")
        }
        let report = HTMLReport(labels: Set(names).count == names.count ? names : paths, results: results)
        try SmallFile.publish(output, Array(report.html.utf8))
        if !report.differences.isEmpty {
            warn("these settings differ: \(report.differences.joined(separator: ", "))")
        }
        try StandardStream.output.write(escapingControls(output) + "\n")
    }
}

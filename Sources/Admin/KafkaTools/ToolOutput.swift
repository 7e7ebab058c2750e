import Base
import DMQClient
import SystemIO

/// Prints the lines of a tool. Control characters are escaped, since names may come from any client.
enum ToolOutput {
    static func line(_ text: String) throws { try lines([text]) }

    static func lines(_ lines: [String]) throws {
        if !lines.isEmpty { try StandardStream.output.write(lines.map(escaped).joined()) }
    }

    /// Prints a line on the standard error.
    static func warn(_ text: String) { try? StandardStream.error.write(escaped(text)) }

    /// Prints an error on the standard error, where Kafka's tools log a stack trace.
    static func log(_ error: any Error) { warn("ERROR \(explanation(of: error))") }

    /// The text of an error, after the name of Java's exception if there is one.
    static func explanation(of error: any Error) -> String {
        ((error as? ClientError)?.javaException.map { $0 + ": " } ?? "") + "\(error)"
    }

    private static func escaped(_ line: String) -> String {
        line.fields("\t").map(escapingControls).joined(separator: "\t") + "\n"
    }

    /// The width of a column of a table.
    enum Width {
        /// Longer cells push the rest of their row to the right.
        case fixed(Int)
        /// The column grows with its longest cell.
        case atLeast(Int)
    }

    static func table(_ columns: [(title: String, width: Width)], _ rows: [[String]], separator: String = " ")
        -> [String]
    {
        let rows = [columns.map(\.title)] + rows
        let widths = columns.enumerated().map { index, column in
            switch column.width {
            case .fixed(let width): width
            case .atLeast(let width): rows.reduce(width) { max($0, $1[index].utf16.count) }
            }
        }
        return rows.map { zip($0, widths).map { $0.padded(to: $1) }.joined(separator: separator) }
    }
}

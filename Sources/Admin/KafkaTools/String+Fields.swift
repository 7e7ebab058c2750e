internal import Base

/// The few operations on text that the arguments and tables of Kafka's tools need.
extension String {
    var trimmed: String { trimmingWhitespace(self) }

    /// The parts between separators, including empty ones.
    func fields(_ separator: Character) -> [String] {
        split(separator: separator, omittingEmptySubsequences: false).map(String.init)
    }

    /// The elements of a comma-separated list, without spaces around them.
    var listElements: [String] { fields(",").map(\.trimmed).filter { !$0.isEmpty } }

    /// The text before and after the first separator; `value` is nil without a separator.
    func pair(_ separator: Character = "=") -> (name: String, value: String?) {
        guard let place = firstIndex(of: separator) else { return (self, nil) }
        return (String(self[..<place]), String(self[index(after: place)...]))
    }

    /// Appends spaces, counting UTF-16 units as Java does.
    func padded(to width: Int) -> String {
        self + String(repeating: " ", count: Swift.max(0, width - utf16.count))
    }

    /// Reads a whole number of the command line.
    /// - Parameter subject: the option or property, for the error.
    func integer<Number: FixedWidthInteger>(for subject: String) throws(ToolError) -> Number {
        guard let number = Number(trimmed) else {
            throw .usage("\(subject) needs a whole number up to \(Number.max), not '\(self)'")
        }
        return number
    }
}

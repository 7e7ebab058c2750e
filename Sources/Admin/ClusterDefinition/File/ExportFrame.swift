internal import TextFormats

/// The comments with which an export begins and ends. YAML that is cut off is often still valid.
enum ExportFrame {
    static let first = "\(opening). It is whole only with the line \"\(last)\"."
    static let last = "# end of export"
    private static let opening = "# Written by dmq apply --export"

    /// Whether the text has an export, which may have been edited.
    /// - Throws: if an export lacks its end.
    static func isInside(_ source: FileReader.Source) throws(FileProblem) -> Bool {
        var (openings, ends) = (0, 0)
        for line in TextEncoding.utf8(source.bytes).split(separator: UInt8(ascii: "\n")) {
            let text = line.drop { $0 == UInt8(ascii: " ") || $0 == UInt8(ascii: "\t") }
            if text.starts(with: opening.utf8) { openings += 1 }
            if text.starts(with: last.utf8) { ends += 1 }
        }
        guard ends >= openings else {
            throw FileProblem("\(source.path) is cut off: the export lacks the line \"\(last)\"")
        }
        return openings > 0
    }
}

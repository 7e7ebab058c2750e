import Foundation
import Testing

/// Finds words that treat code as a person or leave out what they refer to: "who waits" instead of "requests
/// that wait", "what there is" instead of "all records". Looks at comments in Swift files, README.md and the
/// pages below `docs`. The words are allowed only directly after a word for people, as in "users who".
///
/// - Returns: one fault for each such word.
func vagueWords(_ files: [ProjectFile]) -> [Fault] {
    let pattern =
        #/
        (?<person>\b(?:people|someone|users?|operators?)\s)?
        \b(?:who|whom|whoever|nobody|somebody|anybody|everybody
        |what\ there\ is|what\ is\ there|that\ is\ there|lets?\ go\ of)\b
        /#
        .ignoresCase().wordBoundaryKind(.simple)
    // The regex is slow, and few lines have one of these.
    let hints = ["who", "Who", "body", "there is", "is there", "go of"]
    let message = "name the component, request or record that is meant"
    var faults: [Fault] = []
    for file in files where file.name != "WordingTests.swift" {
        var lines: [(line: Int, text: String)] = []
        if file.isSwift {
            lines = file.comments.enumerated().map { (line: $0.offset + 1, text: $0.element) }
        } else if file.path == "README.md" || file.path.hasPrefix("docs/") {
            lines = proseLines(of: file).map { (line: $0.line, text: String($0.text)) }
        }
        for (line, text) in lines where hints.contains(where: text.holds) {
            for match in text.matches(of: pattern) where match.person == nil {
                faults.append(Fault(path: file.path, line: line, message: message))
            }
        }
    }
    return faults
}

@Suite struct WordingTests {
    @Test("comments and documentation have no vague words")
    func wording() { expectNone(vagueWords(Repository.files)) }

    @Test("vague words are found in comments and pages, not in code, code blocks and strings")
    func findsVagueWords() {
        let files = [
            ProjectFile(
                path: "Sources/Support/Base/A.swift",
                text: """
                    /// Who waits, and whoever asks. Users who wait. The whole.
                    let nobody = "somebody" // Prints what there is.
                    """),
            ProjectFile(path: "Tests/BaseTests/T.swift", text: "/* lets go of it */ // fine"),
            ProjectFile(path: "docs/a.md", text: "# Who\n```\nnobody\n```\nNobody's"),
            ProjectFile(path: "tools/a", text: "# who"),
        ]
        let places: [String] = vagueWords(files).map { "\($0.path):\($0.line)" }
        #expect(
            places == [
                "Sources/Support/Base/A.swift:1", "Sources/Support/Base/A.swift:1",
                "Sources/Support/Base/A.swift:2",
                "Tests/BaseTests/T.swift:1", "docs/a.md:1", "docs/a.md:5",
            ])
    }
}

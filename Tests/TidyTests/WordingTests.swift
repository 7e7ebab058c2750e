import Foundation
import Testing

/// How many vague words (see `vagueWords`) the comments and documentation pages below each top-level folder
/// may have. The numbers only fall: a change that removes some of the words lowers the number too.
let allowedVagueWords: [String: Int] = [
    "Package.swift": 4,
    "Sources": 390,
    "Tests": 119,
    "docs": 37,
]

/// Counts words that treat code as a person or leave out what they refer to: "who waits" instead of "requests
/// that wait", "what there is" instead of "all records". Looks at comments in Swift files, README.md and the
/// pages below `docs`. A word counts wherever it stands, except for "who" directly after a word for people.
///
/// - Returns: the number for each top-level folder that has any.
func vagueWords(_ files: [ProjectFile]) -> [String: Int] {
    let pattern =
        #/
        (?<person>\b(?:people|someone|users?|operators?)\s)?
        \b(?:who|whom|whoever|nobody|somebody|anybody|everybody
        |what\ there\ is|what\ is\ there|that\ is\ there|lets?\ go\ of)\b
        /#
        .ignoresCase().wordBoundaryKind(.simple)
    // The regex is slow, and few lines have one of these.
    let hints = ["who", "Who", "body", "there is", "is there", "go of"]
    var counts: [String: Int] = [:]
    for file in files where file.name != "WordingTests.swift" {
        let isPage = file.path == "README.md" || file.path.hasPrefix("docs/")
        let lines = file.isSwift ? file.comments : isPage ? proseLines(of: file).map { String($0.text) } : []
        let count = lines.filter { hints.contains(where: $0.holds) }.reduce(0) { sum, line in
            sum + line.matches(of: pattern).count { $0.person == nil }
        }
        let folder = file.path.prefix { $0 != "/" }
        if count > 0 { counts[String(folder), default: 0] += count }
    }
    return counts
}

/// - Returns: the declaration of `allowedVagueWords` with these counts, as swift-format lays it out.
func vagueWordsDeclaration(_ counts: [String: Int]) -> String {
    let rows = counts.sorted { $0.key < $1.key }.map { "    \"\($0.key)\": \($0.value),\n" }
    return "let allowedVagueWords: [String: Int] = "
        + (rows.isEmpty ? "[:]" : "[\n\(rows.joined())]")
}

@Suite struct WordingTests {
    @Test("vague words in comments and documentation become fewer")
    func ratchet() {
        let counts = vagueWords(Repository.files)
        let risen = counts.filter { $0.value > allowedVagueWords[$0.key] ?? 0 }.keys.sorted()
        let advice =
            risen.isEmpty
            ? "There are fewer vague words than before: lower the numbers in WordingTests.swift."
            : "There are more vague words than before in \(risen.joined(separator: ", ")): name the "
                + "component, request or record that is meant."
        #expect(
            counts == allowedVagueWords,
            "\(advice) The numbers of this tree are:\n\n\(vagueWordsDeclaration(counts))\n")
    }

    @Test("vague words are found in comments and pages, not in code, code blocks and strings")
    func findsVagueWords() {
        let files = [
            ProjectFile(
                path: "Sources/Base/A.swift",
                text: """
                    /// Who waits, and whoever asks. Users who wait. The whole.
                    let nobody = "somebody" // Prints what there is.
                    """),
            ProjectFile(path: "Tests/BaseTests/T.swift", text: "/* lets go of it */ // fine"),
            ProjectFile(path: "docs/a.md", text: "# Who\n```\nnobody\n```\nNobody's"),
            ProjectFile(path: "tools/a", text: "# who"),
        ]
        #expect(vagueWords(files) == ["Sources": 3, "Tests": 1, "docs": 2])
        #expect(
            vagueWordsDeclaration(["docs": 2, "Tests": 1]) == """
                let allowedVagueWords: [String: Int] = [
                    "Tests": 1,
                    "docs": 2,
                ]
                """)
        #expect(vagueWordsDeclaration([:]) == "let allowedVagueWords: [String: Int] = [:]")
    }
}

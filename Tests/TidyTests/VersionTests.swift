import Testing

/// Recorded releases that docs/upgrades.md does not list, and listed ones that `--version` could not tell
/// from this build.
func versionFaults(_ files: [ProjectFile]) -> [Fault] {
    func text(_ path: String) -> String { files.first { $0.path == path }?.text ?? "" }
    func numbers(_ version: Substring) -> [Int] { version.split(separator: ".").compactMap { Int($0) } }
    let (source, page) = ("Sources/Base/Release.swift", "docs/upgrades.md")
    let current = text(source).firstMatch(of: /version = "([0-9.]+)"/)?.1 ?? ""
    let listed = text(page).matches(of: /(?m)^\| ([0-9.]+) \| `([0-9a-f]+)` \|/)
    let recorded = files.filter { $0.path.hasPrefix("SystemTests/Released/") }.map {
        $0.path.split(separator: "/")[2]
    }
    let unlisted = Set(recorded).subtracting(listed.map(\.2)).sorted().map {
        Fault(path: page, line: 0, message: "add release \($0) to the table of releases")
    }
    return unlisted
        + listed.filter { !numbers($0.1).lexicographicallyPrecedes(numbers(current)) }.map {
            Fault(path: source, line: 0, message: "\($0.1) is released: raise the version")
        }
}

@Suite struct VersionTests {
    @Test("the version is higher than that of every release")
    func version() {
        #expect(Repository.files.contains { $0.path.hasPrefix("SystemTests/Released/") })
        expectNone(versionFaults(Repository.files))
    }

    @Test("a version that is released already, and a release without a version, are found")
    func findsRepeatedVersions() {
        func faults(_ version: String, recorded: String) -> [String] {
            versionFaults([
                ProjectFile(path: "Sources/Base/Release.swift", text: "let version = \"\(version)\""),
                ProjectFile(path: "docs/upgrades.md", text: "| 0.9.0 | `abc` | first |"),
                ProjectFile(path: "SystemTests/Released/\(recorded)/expected.json", text: ""),
            ]).map(\.path)
        }
        #expect(faults("0.10.0", recorded: "abc") == [])
        #expect(faults("0.9.0", recorded: "abc") == ["Sources/Base/Release.swift"])
        #expect(faults("0.10.0", recorded: "def") == ["docs/upgrades.md"])
    }
}

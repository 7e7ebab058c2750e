import Foundation
import Testing

/// The Swift names of settings that are documented as having no effect.
func idleSettings(_ files: [ProjectFile]) -> Set<String> {
    let entry = /(?:Broker|Topic)Settings\.(?<name>\w+)\.descriptor/
    let lines = files.filter { $0.path == "Sources/Support/Settings/Table/IdleSettings.swift" }.flatMap(
        \.lines)
    return Set(lines.compactMap { $0.firstMatch(of: entry).map { String($0.name) } })
}

/// Settings that no code reads although they are documented as effective, and the reverse.
func unreadSettingFaults(_ files: [ProjectFile], known: Set<String>) -> [Fault] {
    let declaration = /static let (?<name>\w+) = (?:Broker|Topic)Setting</
    var readWords: Set<String> = []
    for file in files where !file.path.hasPrefix("Sources/Support/Settings/Table/") {
        for line in file.lines {
            // Strings count, as values are put into them; comments do not.
            let code =
                line.holds("//") ? line.split(separator: "//", omittingEmptySubsequences: false)[0] : line
            readWords.formUnion(code.identifiers)
        }
    }
    var faults: [Fault] = []
    for file in files where file.path.hasPrefix("Sources/Support/Settings/Table/") {
        for (number, line) in file.code.enumerated() {
            guard line.holds("static let"),
                let name = line.firstMatch(of: declaration).map({ String($0.name) }),
                readWords.contains(name) == known.contains(name)
            else { continue }
            faults.append(
                Fault(
                    path: file.path, line: number + 1,
                    message: known.contains(name)
                        ? "\(name) is read, so it does not belong in IdleSettings.swift"
                        : "nothing reads \(name), so that setting it has no effect. Use it, or name it in "
                            + "IdleSettings.swift or UnservedKey.swift"))
        }
    }
    return faults
}

@Suite struct SettingTests {
    @Test("every setting that is accepted is read")
    func unread() {
        let idle = idleSettings(Repository.sources)
        #expect(!idle.isEmpty)
        // The controller cannot import the table, so it reads this one by its key.
        let byKey = #"["remote.log.delete.on.disable"]"#
        #expect(
            Repository.sources.contains {
                $0.path.hasSuffix("TieringRules.swift") && $0.lines.contains { $0.contains(byKey) }
            })
        expectNone(unreadSettingFaults(Repository.sources, known: idle.union(["remoteDeleteOnDisable"])))
    }

    @Test("a setting that nothing reads is found")
    func findsUnread() {
        let table = ProjectFile(
            path: "Sources/Support/Settings/Table/A.swift",
            text: "public static let one = BrokerSetting<Int>(\nstatic let two = TopicSetting<Int>(")
        let reader = ProjectFile(
            path: "Sources/Node/Broker/B.swift", text: "settings[BrokerSettings.one] // two")
        #expect(unreadSettingFaults([table, reader], known: []).map(\.line) == [2])
        #expect(unreadSettingFaults([table, reader], known: ["two"]) == [])
        #expect(unreadSettingFaults([table, reader], known: ["one", "two"]).map(\.line) == [1])
    }
}

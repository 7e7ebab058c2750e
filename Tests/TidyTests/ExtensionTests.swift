import Testing

/// Types of the broker that more than three files outside their folder extend. Parts of the broker
/// that share such a type cannot be understood or tested separately.
///
/// A folder is one of the broker's parts. Types that are declared inside others do not count.
func scatteredTypeFaults(_ files: [ProjectFile]) -> [Fault] {
    let declaration = /^(?:[@\w()]+ +)*(?:struct|class|enum|protocol|actor) +(\w+)/
    let extending = /^(?:[@\w()]+ +)*extension +(\w+)(?![\w.])/
    let sources = files.filter { $0.isSwift && $0.path.hasPrefix("Sources/") }
    var homes: [Substring: [(file: ProjectFile, line: Int)]] = [:]
    for file in sources where file.isOfBroker {
        for (number, line) in file.code.enumerated() {
            if line.utf8.first != UInt8(ascii: " "), let match = line.prefixMatch(of: declaration) {
                homes[match.1, default: []].append((file, number + 1))
            }
        }
    }
    var guests: [Substring: Set<String>] = [:]
    for file in sources {
        for match in file.code.filter({ $0.holds("extension") }).compactMap({ $0.prefixMatch(of: extending) })
        {
            guard let home = homes[match.1], !home.contains(where: { $0.file.brokerPart == file.brokerPart })
            else {
                continue
            }
            guests[match.1, default: []].insert(file.path)
        }
    }
    return guests.sorted { $0.key < $1.key }.filter { $0.value.count > 3 }.flatMap { name, paths in
        (homes[name] ?? []).map { home in
            Fault(
                path: home.file.path, line: home.line,
                message:
                    "\(name) is extended in \(paths.count) files outside its folder, at most 3 are allowed: "
                    + "give \(paths.sorted().joined(separator: ", ")) types of their own")
        }
    }
}

@Suite struct ExtensionTests {
    @Test("no type of the broker is extended all over the module")
    func scattered() { expectNone(scatteredTypeFaults(Repository.sources)) }

    @Test("a type that four files of other folders extend is found")
    func findsScattered() {
        func file(_ path: String, _ text: String) -> ProjectFile {
            ProjectFile(path: "Sources/Node/" + path, text: text)
        }
        let home = file(
            "BrokerCore/Lane/Lane.swift", "import Base\n\n@frozen final class Lane {}\nstruct Other {}")
        let neighbour = file("BrokerCore/Lane/Lane+Near.swift", "extension Lane {}")
        let guests = [
            file("BrokerCore/Groups/A.swift", "extension Lane {}\nextension Lane: Hashable {}"),
            file("BrokerCore/Groups/B.swift", "extension Lane where Self: Hashable {}"),
            file("BrokerCore/C.swift", "extension Lane {}"),
        ]
        let harmless = [
            file(
                "BrokerCore/Quotas/D.swift",
                "extension Lane.Nested {}\n// extension Lane {}\nextension LaneView {}"),
            file("Transport/Lane.swift", "public struct Lane2 {}\nextension Int {}"),
        ]
        #expect(scatteredTypeFaults([home, neighbour] + guests + harmless) == [])
        let fourth = file("AdminHTTP/E.swift", "extension Lane {}")
        let faults = scatteredTypeFaults([home, neighbour, fourth] + guests + harmless)
        #expect(faults.map(\.path) == ["Sources/Node/BrokerCore/Lane/Lane.swift"])
        #expect(faults.map(\.line) == [3])
    }
}

import Testing

/// The parts of the module Broker. Each may use only those before it. Every folder of `Services` is a part
/// that no other one uses, except for one line of the assembly.
private let brokerParts = [
    "Core/Waiting", "Core/Configuration", "Core/Counters", "Core/Peers", "Core/Quotas", "Core/LaneState",
    "Core/Controller", "Core/Disks", "Core/Replicas", "Core/Lane", "Core/Quorum", "Core/Produce",
    "Core/Fetch", "Core/Feeds",
    "Core/Writing", "Coordinators", "Handlers", "Routing", "Metrics", "Services", "Assembly",
]

extension ProjectFile {
    /// Such as `Core/Lane` or `Handlers`; nil outside the folders of Broker.
    var brokerPart: String? {
        guard target == "Broker", let folders = pathFromTarget?.split(separator: "/").dropFirst().dropLast(),
            let first = folders.first
        else { return nil }
        return folders.prefix(first == "Core" || first == "Services" ? 2 : 1).joined(separator: "/")
    }
}

private func words(_ line: String) -> [String] {
    line.utf8.split { !(65...90 ~= $0 || 97...122 ~= $0 || 48...57 ~= $0 || $0 == 95) }
        .map { String(decoding: $0, as: UTF8.self) }
}

/// The parts of the broker's top-level declarations and of the members of its extensions, by their names.
/// Names that are declared in several parts or modules are left out.
private func homes(_ files: [ProjectFile]) -> [String: String] {
    let keywords: Set = ["struct", "class", "enum", "protocol", "typealias", "func", "var", "let", "case"]
    var parts: [String: Set<String?>] = [:]
    var offered: [String: String] = [:]
    for file in files {
        let part = file.brokerPart
        var isInExtension = false
        for line in file.code where !line.isEmpty {
            let (all, depth) = (words(line), line.utf8.prefix { $0 == 32 }.count)
            if depth == 0 { isInExtension = all.first == "extension" }
            guard let place = all.dropLast().firstIndex(where: keywords.contains) else { continue }
            parts[all[place + 1], default: []].insert(part)
            if depth == 0 || depth == 4 && isInExtension, !all[0].hasSuffix("private") {
                offered[all[place + 1]] = part
            }
        }
    }
    return offered.filter { parts[$0.key]?.count == 1 }
}

/// Uses that go against the order of the broker's parts.
func brokerPartFaults(_ files: [ProjectFile]) -> [Fault] {
    func level(_ part: String) -> Int? { brokerParts.firstIndex { part == $0 || part.hasPrefix($0 + "/") } }
    let homes = homes(files)
    var assembled: Set<String> = []
    return files.flatMap { file -> [Fault] in
        guard let part = file.brokerPart else { return [] }
        guard let own = level(part) else {
            return [Fault(path: file.path, line: 0, message: "add \(part) to brokerParts")]
        }
        return file.code.enumerated().flatMap { number, line -> [Fault] in
            let names = words(line).filter { name in
                homes[name] != nil
                    && (name.first?.isUppercase == true || line.holds("." + name) || line.holds(name + "("))
            }
            return Set(names.compactMap { homes[$0] }).filter { used in
                if used == part { return false }
                if used.hasPrefix("Services/") {
                    return part != "Assembly" || !assembled.insert(used).inserted
                }
                return level(used) ?? 0 > own
            }.map { Fault(path: file.path, line: number + 1, message: "\(part) may not use \($0)") }
        }
    }
}

@Suite struct BrokerPartTests {
    @Test("the broker's parts have no cycle, and only the assembly knows the services")
    func order() { expectNone(brokerPartFaults(Repository.sources)) }

    @Test(
        "a use against the order is found",
        arguments: [
            ("Core/Lane", "Tiers()", 1), ("Core/Lane", "lane.upload()", 1), ("Services/Queues", "Tiers()", 1),
            ("Core/Peers", "Lane()", 1), ("Handlers", "Lane()", 0), ("Assembly", "Tiers.self", 0),
            ("Assembly", "Tiers.self\nTiers()", 1), ("Elsewhere", "", 1),
        ])
    func finds(part: String, text: String, count: Int) {
        let files = [
            ("Core/Lane", "class Lane {}"),
            ("Services/Tiering", "class Tiers {}\nextension Lane {\n    func upload() {}\n}"), (part, text),
        ].map { ProjectFile(path: "Sources/Node/Broker/\($0)/A.swift", text: $1) }
        #expect(brokerPartFaults(files).count == count)
    }
}

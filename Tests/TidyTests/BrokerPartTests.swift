import Testing

/// The folders of BrokerCore. Each may use only those before it. They share a module so that the data path is
/// optimized as a whole; the compiler keeps the broker's other parts in order.
private let coreParts = [
    "Waiting", "Configuration", "Counters", "Peers", "Quotas", "LaneState", "Controller", "Disks", "Replicas",
    "Lane", "Health", "Losses", "Quorum", "Produce", "Fetch", "Feeds", "Writing", "Routing",
]

extension ProjectFile {
    /// Whether the file belongs to Broker, or to one of the modules that it assembles.
    var isOfBroker: Bool { path.hasPrefix("Sources/Node/Broker") || path.hasPrefix("Sources/Services/") }

    /// A folder of BrokerCore, or another module of the broker; nil for other files.
    var brokerPart: String? {
        guard target == "BrokerCore" else { return isOfBroker ? target : nil }
        return pathFromTarget?.split(separator: "/").dropFirst().dropLast().first.map(String.init)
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

/// Uses that go against the order of the core's folders, and second uses of a service by the assembly.
func brokerPartFaults(_ files: [ProjectFile]) -> [Fault] {
    let homes = homes(files)
    let services = Set(files.filter { $0.path.hasPrefix("Sources/Services/") }.compactMap(\.target))
    var assembled: Set<String> = []
    return files.flatMap { file -> [Fault] in
        guard let part = file.brokerPart, ["Broker", "BrokerCore"].contains(file.target) else { return [] }
        guard let own = part == "Broker" ? coreParts.count : coreParts.firstIndex(of: part) else {
            return [Fault(path: file.path, line: 0, message: "add \(part) to coreParts")]
        }
        return file.code.enumerated().flatMap { number, line -> [Fault] in
            let names = words(line).filter { name in
                homes[name] != nil
                    && (name.first?.isUppercase == true || line.holds("." + name) || line.holds(name + "("))
            }
            return Set(names.compactMap { homes[$0] }).filter { used in
                if services.contains(used) { return part != "Broker" || !assembled.insert(used).inserted }
                return coreParts.firstIndex(of: used) ?? 0 > own
            }.map { Fault(path: file.path, line: number + 1, message: "\(part) may not use \($0)") }
        }
    }
}

@Suite struct BrokerPartTests {
    @Test("the broker's parts have no cycle, and only the assembly knows the services")
    func order() { expectNone(brokerPartFaults(Repository.sources)) }

    @Test("only the assembly depends on a service or on the handlers")
    func services() {
        let services = Repository.sources.filter { $0.path.hasPrefix("Sources/Services/") }
        let hosted = Set(services.compactMap(\.target) + ["BrokerHandlers"])
        let users = packageTargets.filter { !$0.key.hasSuffix("Tests") && !hosted.isDisjoint(with: $0.value) }
        #expect(Array(users.keys) == ["Broker"])
    }

    @Test(
        "a use against the order is found",
        arguments: [
            ("BrokerCore/Lane", "Tiers()", 1), ("BrokerCore/Lane", "lane.upload()", 1),
            ("BrokerCore/Peers", "Lane()", 1), ("BrokerCore/Fetch", "Lane()", 0), ("Broker", "Tiers.self", 0),
            ("Broker", "Tiers.self\nTiers()", 1), ("BrokerCore/Elsewhere", "", 1),
        ])
    func finds(part: String, text: String, count: Int) {
        let files = [
            ("Node/BrokerCore/Lane", "class Lane {}"),
            ("Services/BrokerTiering", "class Tiers {}\nextension Lane {\n    func upload() {}\n}"),
            ("Node/" + part, text),
        ].map { ProjectFile(path: "Sources/\($0)/A.swift", text: $1) }
        #expect(brokerPartFaults(files).count == count)
    }
}

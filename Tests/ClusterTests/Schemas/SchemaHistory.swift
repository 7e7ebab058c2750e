import KafkaProtocol
import TextFormats

/// The schemas that a registry has confirmed. Each is unique, and those of different types are incompatible.
final class SchemaHistory {
    struct Schema: Equatable {
        let subject: String
        let type: String
        let number: Int

        var text: String { #"{"type":"\#(type)","number":\#(number)}"# }

        var registration: SchemaRegistryRequest {
            SchemaRegistryRequest(
                method: "POST", path: ["subjects", subject, "versions"],
                body: Array("{\"schema\":\(OrderedJSON.text(text).printed)}".utf8))
        }
    }

    private unowned let simulation: ClusterSimulation
    private(set) var confirmed: [Int64: Schema] = [:]
    private(set) var refusedCount = 0
    private var drawnCount = 0

    init(_ simulation: ClusterSimulation) { self.simulation = simulation }

    /// A few calls in a row share a subject, so that they compete for its first version.
    func draw(subject: String? = nil) -> Schema {
        drawnCount += 1
        let type = simulation.random.next() % 2 == 0 ? "int" : "string"
        return Schema(subject: subject ?? "s\(drawnCount / 4)", type: type, number: drawnCount)
    }

    /// - Returns: the ID, if the response confirms the schema.
    func note(_ response: SchemaRegistryResponse, to schema: Schema) -> Int64? {
        if response.status == 409 { refusedCount += 1 }
        guard response.status == 200, let id = response.json["id"]?.integer else { return nil }
        for (otherID, other) in confirmed {
            if (otherID == id) != (other == schema) {
                simulation.fail("\(other) has the ID \(otherID), and \(schema) has \(id)")
            }
            if other.subject == schema.subject, other.type != schema.type {
                simulation.fail("\(other) and \(schema) are both in")
            }
        }
        confirmed[id] = schema
        return id
    }

    /// Registers a schema in a new subject.
    func register(at site: ClusterSite) throws {
        let schema = draw(subject: "own\(drawnCount)")
        _ = try site.call(schema.registration, 0) { [self] in note($0.body, to: schema) }
    }

    /// Checks what each node lists, including the schemas whose confirmation was lost.
    /// - Returns: the confirmed IDs that the site lacks.
    func missingIDs(at site: ClusterSite) throws -> Set<Int64> {
        let lists = try site.servers.map { server in
            try site.call(SchemaRegistryRequest(method: "GET", path: ["schemas"]), 0, of: server.id) {
                $0.body.json.array
            }
        }
        var missing: Set<Int64> = []
        for list in lists {
            var (texts, types): ([Int64: String], [String: Bool]) = ([:], [:])
            for entry in list {
                let (id, text) = (entry["id"]?.integer ?? 0, entry["schema"]?.text ?? "")
                let isInt = text.contains("\"int\"")
                if texts.updateValue(text, forKey: id) != nil || confirmed[id]?.text ?? text != text {
                    simulation.fail("the ID \(id) names two schemas")
                }
                if types.updateValue(isInt, forKey: entry["subject"]?.text ?? "") ?? isInt != isInt {
                    simulation.fail("schema \(id) is incompatible with the version before")
                }
            }
            missing.formUnion(confirmed.keys.filter { texts[$0] == nil })
        }
        return missing
    }

    func check(at site: ClusterSite, except lost: Set<Int64> = []) throws {
        let missing = try missingIDs(at: site)
        if missing != lost {
            throw ClusterSite.Failure(description: "the missing IDs are \(missing), not \(lost)")
        }
    }
}

extension SchemaRegistryResponse {
    var json: OrderedJSON { (try? OrderedJSON.parse(body, maximumDepth: 8)) ?? .null }
}

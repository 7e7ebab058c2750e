import KafkaProtocol
import TextFormats

/// Registers schemas at any node, and reads each confirmed one at once from every node.
final class SchemaWriter: SimulatedClient {
    private let history: SchemaHistory
    /// One page of the registry's list has room for the schemas of all writers.
    private var remainingCount = 250

    init(_ id: Int32, _ simulation: ClusterSimulation, _ history: SchemaHistory) throws {
        self.history = history
        try super.init(id, simulation)
    }

    static func three(_ simulation: ClusterSimulation, _ history: SchemaHistory) throws -> [SimulatedClient] {
        try (160...162).map { try SchemaWriter($0, simulation, history) }
    }

    override func start() {
        remainingCount -= 1
        isFinished = isEnding || remainingCount < 0
        if !isFinished { register(history.draw()) }
    }

    private func register(_ schema: SchemaHistory.Schema) {
        ask(schema.registration, 0...0, of: anyNode) { [self] answer in
            activity = "registers \(schema): \(answer?.body.json.printed ?? "no answer")"
            let id = answer.flatMap { history.note($0.body, to: schema) }
            if let id { for server in simulation.servers { read(id, schema, at: server.id) } }
            let isDecided = id != nil || answer?.body.status == 409
            later(0...60) { [self] in isDecided && random.next() % 4 > 0 ? start() : register(schema) }
        }
    }

    private func read(_ id: Int64, _ schema: SchemaHistory.Schema, at node: Int32) {
        ask(SchemaRegistryRequest(method: "GET", path: ["schemas", "ids", "\(id)"]), 0...0, of: node) {
            [self] answer in
            guard let response = answer?.body, response.errorCode == .none, response.status != 500 else {
                return
            }
            if response.json["schema"]?.text != schema.text {
                simulation.fail("b\(node) answers \(response.json.printed) for the confirmed ID \(id)")
            }
        }
    }
}

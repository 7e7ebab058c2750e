import Base
@_spi(Commands) import DMQClient
import KafkaProtocol

/// `kafka-broker-api-versions`: lists the brokers and their APIs. Health checks use its exit status.
enum APIVersionsTool {
    static let tool = KafkaTool(
        name: "kafka-broker-api-versions", equivalent: "dmq cluster health",
        syntax: ToolSyntax(values: ToolConnection.options), body: run)

    /// Kafka's tool tries each address once, after the start of its JVM. Health checks rely on a quick end.
    private static let connectMilliseconds: Int64 = 1_000
    /// The time-out of a request in Kafka's tool.
    private static let requestMilliseconds: Int64 = 5_000

    private static func run(_ arguments: ToolArguments) async throws {
        var connection = try ToolConnection(arguments)
        connection.configuration.apiMilliseconds = requestMilliseconds
        try await connection.run { client in
            let admin = Admin(client).connecting(forMilliseconds: connectMilliseconds)
            let brokers = try await admin.describeCluster().brokers
            if brokers.isEmpty { throw ToolError.failed("no broker of the cluster is online") }
            for broker in brokers {
                let address = "\(broker.endpoint.host):\(broker.endpoint.port)"
                let name = "\(address) (id: \(broker.id) rack: \(broker.rack ?? "null"))"
                do {
                    let lines = try await admin.apiVersions(of: broker.id).sorted { $0.apiKey < $1.apiKey }
                        .map(line)
                    try ToolOutput.lines(
                        ["\(name) -> ("] + lines.dropLast().map { $0 + "," } + lines.suffix(1) + [")"])
                } catch let error as ClientError {
                    try ToolOutput.line("\(name) -> ERROR: \(ToolOutput.explanation(of: error))")
                }
            }
        }
    }

    private static func line(_ api: APIVersionsResponse.APIVersion) -> String {
        let range = (api.minVersion == api.maxVersion ? "" : "\(api.minVersion) to ") + "\(api.maxVersion)"
        guard let key = APIKey(rawValue: api.apiKey) else { return "\tUNKNOWN(\(api.apiKey)): \(range)" }
        let newest = min(key.versions.upperBound, api.maxVersion)
        var use = "usable: \(newest)"
        if newest < api.minVersion { use = "unusable: node too new" }
        if newest < key.versions.lowerBound { use = "unusable: node too old" }
        return "\t\(key.name)(\(api.apiKey)): \(range) [\(use)]"
    }
}

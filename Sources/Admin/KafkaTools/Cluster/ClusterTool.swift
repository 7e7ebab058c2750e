import Base
@_spi(Commands) import DMQClient

/// `kafka-cluster cluster-id` and `kafka-cluster list-endpoints`.
enum ClusterTool {
    static let tool = KafkaTool(
        name: "kafka-cluster", equivalent: "dmq cluster",
        syntax: ToolSyntax(
            subcommand: "cluster-id | list-endpoints", flags: ["include-fenced-brokers"],
            values: ToolConnection.options + ["bootstrap-controller"],
            aliases: [
                "b": "bootstrap-server", "C": "bootstrap-controller", "c": "command-config",
                "config": "command-config",
            ], refused: ["id": "use dmq broker unregister", "i": "use dmq broker unregister"]), body: run)

    private static func run(_ arguments: ToolArguments) async throws {
        guard arguments.words == ["cluster-id"] || arguments.words == ["list-endpoints"] else {
            throw ToolError.usage("dmq serves cluster-id and list-endpoints; dmq broker removes brokers")
        }
        let option = try arguments.one(of: ["bootstrap-server", "bootstrap-controller"])
        try arguments.forbid("include-fenced-brokers", with: ["bootstrap-controller"])
        try await ToolConnection(servers: arguments.required(option), ToolProperties(arguments)).run {
            client in
            let admin = Admin(client)
            if arguments.words == ["cluster-id"] {
                try await ToolOutput.line("Cluster ID: \(admin.clusterID())")
            } else if option == "bootstrap-controller" {
                try await ToolOutput.lines(table(admin.describeControllers(), ofBrokers: false))
            } else {
                let cluster = try await admin.describeCluster(
                    includesFenced: arguments.has("include-fenced-brokers"))
                try ToolOutput.lines(table(cluster, ofBrokers: true))
            }
        }
    }

    private static func table(_ cluster: ClusterDescription, ofBrokers: Bool) -> [String] {
        let nodes = cluster.brokers.sorted { $0.id < $1.id }
        var columns: [(title: String, width: ToolOutput.Width)] = [
            ("ID", .fixed(10)), ("HOST", .fixed(nodes.map(\.endpoint.host.utf16.count).max() ?? 100)),
            ("PORT", .fixed(10)), ("RACK", .fixed(nodes.compactMap(\.rack?.utf16.count).max() ?? 10)),
        ]
        if ofBrokers { columns.append(("STATE", .fixed(10))) }
        columns.append(("ENDPOINT_TYPE", .fixed(15)))
        let rows: [[String]] = nodes.map { node in
            let role: [String] =
                ofBrokers ? [node.isFenced ? "fenced" : "unfenced", "broker"] : ["controller"]
            return ["\(node.id)", node.endpoint.host, "\(node.endpoint.port)", node.rack ?? "null"] + role
        }
        return ToolOutput.table(columns, rows)
    }
}

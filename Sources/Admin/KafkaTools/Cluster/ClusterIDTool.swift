import DMQClient

/// `kafka-cluster cluster-id`.
enum ClusterIDTool {
    static let tool = KafkaTool(
        name: "kafka-cluster", equivalent: "dmq cluster",
        syntax: ToolSyntax(
            subcommand: "cluster-id", values: ToolConnection.options,
            aliases: [
                "b": "bootstrap-server", "C": "bootstrap-server", "bootstrap-controller": "bootstrap-server",
                "c": "command-config", "config": "command-config",
            ], refused: ["id": "use dmq broker unregister", "i": "use dmq broker unregister"]), body: run)

    private static func run(_ arguments: ToolArguments) async throws {
        guard arguments.words == ["cluster-id"] else {
            throw ToolError.usage("dmq serves only cluster-id; dmq broker lists and removes brokers")
        }
        try await ToolConnection(arguments).run { client in
            try await ToolOutput.line("Cluster ID: \(Admin(client).clusterID())")
        }
    }
}

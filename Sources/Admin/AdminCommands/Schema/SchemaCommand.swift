internal import CommandLineKit
internal import CommandSupport
import DMQClient

/// `dmq schema`: the subjects and settings of the schema registry.
enum SchemaCommand {
    private enum Action: String, CommandAction {
        case list, show, compare, check, register, delete, config
        case takeOver = "take-over"
    }

    static let command = Subcommand(description: description) { (action: Action, command) in
        try await ClientOptions.withClient(command) { client in
            let registry = RegistryCaller(client)
            let output = Output()
            let report = SchemaReport(command: command, registry: registry, output: output)
            var isAccepted = true
            switch action {
            case .list: try await report.list()
            case .show: try await report.show()
            case .compare: try await SchemaComparison.run(command, registry, output)
            case .check: isAccepted = try await SchemaSubmission(command, registry, output).check()
            case .register: isAccepted = try await SchemaSubmission(command, registry, output).register()
            case .delete: try await SchemaDeletion.run(command, registry, output)
            case .config: try await RegistrySettings(command: command, registry: registry).run(output)
            case .takeOver: try await RegistryTakeOver(command: command, client: client).run(output)
            }
            try output.flush()
            return isAccepted ? 0 : 1
        }
    }

    static let subject = CommandArguments("SUBJECT", count: 1...1, "the subject, such as orders-value")

    private static let description = CommandDescription(
        name: "schema", summary: "Shows, checks and registers schemas of Avro, Protobuf and JSON Schema.",
        options: ClientOptions.all + [ClientOptions.json],
        subcommands: [
            SchemaReport.listDescription, SchemaReport.showDescription, SchemaComparison.description,
            SchemaSubmission.checkDescription, SchemaSubmission.registerDescription,
            SchemaDeletion.description, RegistrySettings.description, RegistryTakeOver.description,
        ])
}

import Base
import Broker
internal import ClusterTools
internal import CommandLineKit
internal import CommandSupport
import RecordFormat
import Settings
import SystemIO

/// `dmq cluster format`: writes the IDs of the cluster and of the log directories before their node starts.
enum FormatCommand {
    static let description = CommandDescription(
        name: "format", summary: "Prepares the log directories of a node for a cluster.",
        options: ServerSettings.options + [
            CommandOption(
                "cluster-id", short: "t", .text, placeholder: "ID",
                summary:
                    "the same for all nodes; without it nodes that name the same voters agree by themselves"),
            CommandOption(
                "directory-id", .text, placeholder: "ID", repeats: true,
                summary:
                    "of the first of log.dirs; given again: of the next, then of metadata.log.dir [random]"
            ),
            CommandOption(
                "ignore-formatted", .flag,
                summary: "succeed without adding the users if the node has run before"),
            FirstUser.option, PasswordInput.option,
        ],
        examples: [
            CommandExample("dmq cluster format --config server.properties --cluster-id NEW", "draws an ID"),
            CommandExample(
                "dmq cluster format --config server.properties --cluster-id MkU3OEVBNTcwNTJENDM2Qg",
                "for a node that joins"),
            CommandExample(
                "dmq cluster format --config server.properties --add-scram 'SCRAM-SHA-256=[name=admin]'",
                "with a user, whose password is asked for"),
            CommandExample(
                "dmq cluster format --config server.properties --set dmq.new.cluster.features=kafka-3.9",
                "a cluster that can go back to Kafka 3.9"),
        ],
        notes: [
            "A node formats its directories itself when it starts; this is for clusters and directories "
                + "that need a given ID. Directories that have the same IDs already are left as they are."
        ])

    static func run(_ command: ParsedCommand) async throws -> Int32 {
        var clusterID = try clusterID(command)
        let directoryIDs = try directoryIDs(command)
        var users = try command.texts(FirstUser.option.name).map { try FirstUser(parsing: $0) }
        let given = try ServerSettings(command)
        let configuration = try given.configuration(try given.values().values)
        guard directoryIDs.count <= configuration.allDirectoryPaths.count else {
            throw CommandLineError.badValue(
                option: "--directory-id", value: "\(directoryIDs[configuration.allDirectoryPaths.count])",
                reason: "log.dirs has no directory for it")
        }
        if !DirectoryFormat.hasMetadata(configuration, PosixFileSystem()) {
            users = given.environment.firstUsers + users
        } else if command.flag("ignore-formatted") {
            users = []
        } else if !users.isEmpty {
            throw CommandFailure("the node has run before: start it and add users with dmq user add")
        }
        let servers = ClusterIdentity.servers(configuration)
        if clusterID == nil, configuration.newClusterID == nil, !servers.isEmpty,
            !DirectoryFormat.exists(configuration, PosixFileSystem())
        {
            clusterID = try await ClusterIdentity.ask(servers, configuration)
        }
        let written = try write(
            configuration, users, command, clusterID: clusterID, directoryIDs: directoryIDs)
        let output = Output()
        if command.flag("json") {
            try output.json { json in
                json.field("clusterID", written)
                json.field("nodeID", configuration.nodeID)
                json.array("directories") { json in
                    for path in configuration.allDirectoryPaths { json.value(path) }
                }
            }
        } else {
            try output.line("cluster \(written), node \(configuration.nodeID)")
            for path in configuration.allDirectoryPaths { try output.line("  \(path)") }
        }
        try output.flush()
        return 0
    }

    /// Formats the directories, and syncs them.
    /// - Parameter command: says where to read a password that a user lacks.
    /// - Returns: the cluster's ID.
    static func write(
        _ configuration: BrokerConfiguration, _ users: [FirstUser], _ command: ParsedCommand,
        clusterID: String? = nil, directoryIDs: [DirectoryID] = []
    ) throws -> String {
        let credentials = try users.map { user in
            try user.credential { name in
                guard let path = user.passwordPath else { return try PasswordInput.read(command, for: name) }
                return try PasswordInput.read(path: path)
            }
        }
        return try DirectoryFormat.write(
            configuration, clusterID: clusterID, directoryIDs: directoryIDs, users: credentials,
            fileSystem: PosixFileSystem(), timeSource: SystemClock(),
            logger: Logger(component: "dmq", minimumLevel: .warn, sink: StandardErrorLog()))
    }

    private static func clusterID(_ command: ParsedCommand) throws(CommandLineError) -> String? {
        guard let text = command.textIfGiven("cluster-id") else { return nil }
        if text == "NEW" { return DirectoryFormat.newClusterID() }
        guard ClusterIdentity.isValid(text) else {
            throw .badValue(
                option: "--cluster-id", value: text,
                reason: "\(ClusterIdentity.form); NEW draws one")
        }
        return text
    }

    private static func directoryIDs(_ command: ParsedCommand) throws(CommandLineError) -> [DirectoryID] {
        var ids: [DirectoryID] = []
        for text in command.texts("directory-id") {
            guard let id = DirectoryID(text), !id.isReserved else {
                throw .badValue(
                    option: "--directory-id", value: text,
                    reason: "it has 22 characters of base64url, as kafka-storage.sh random-uuid prints them")
            }
            if ids.contains(id) {
                throw .badValue(
                    option: "--directory-id", value: text, reason: "each directory needs an ID of its own")
            }
            ids.append(id)
        }
        return ids
    }
}

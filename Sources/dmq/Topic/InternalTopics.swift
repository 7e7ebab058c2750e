internal import ClusterTools
internal import CommandLineKit
import DMQClient

/// Keeps commands from destroying the topics in which Kafka and dmq store their own state.
enum InternalTopics {
    static let force = CommandOption(
        "force", .flag, summary: "also for internal topics, which lose their state")

    /// What is lost with each of them. Brokers of all versions call the first two internal.
    private static let contents = [
        "__consumer_offsets": "the committed offsets of all consumer groups",
        "__transaction_state": "the state of all transactions",
        "__share_group_state": "the state of all share groups",
        "__cluster_metadata": "the metadata of the cluster",
    ]

    /// - Throws: if one of the topics is internal, unless `--force` is given.
    static func check(_ names: [String], _ command: ParsedCommand, _ admin: Admin) async throws {
        // Other names cost no request.
        let suspects = names.filter { $0.hasPrefix("__") }
        if suspects.isEmpty || command.flag(force.name) { return }
        let described = try await admin.describeTopics(suspects)
        for name in suspects {
            let isInternal = (try? described[name]?.get().isInternal) ?? false
            guard isInternal || contents[name] != nil else { continue }
            throw CommandFailure(
                "\(name) is an internal topic: it stores \(contents[name] ?? "state of the cluster"), which "
                    + "would be lost; add --force if you mean it")
        }
    }
}

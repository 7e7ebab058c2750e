internal import CommandLineKit
import LogStorage
import SystemIO

/// `dmq-bench scale`: what three nodes need for a tenth of a large installation, and for all of it.
struct ScaleCommand {
    static let description = CommandDescription(
        name: "dmq-bench scale", summary: "Measures three nodes at a size, and at ten times that size.",
        options: [
            CommandOption(
                "dimension", .choice(ScaleDimension.allCases.map(\.rawValue)), repeats: true,
                summary: "what grows [each in turn]"),
            CommandOption(
                "size", .integer(1...100_000_000), placeholder: "COUNT", repeats: true,
                summary: "a size to run instead of the dimension's two"),
            CommandOption(
                "server", .text, placeholder: "PATH",
                summary: "the dmq executable to measure [next to dmq-bench]"),
            CommandOption(
                "set", .text, placeholder: "KEY=VALUE", repeats: true, summary: "a setting for dmq server"),
            CommandOption(
                "directory", .text, placeholder: "PATH", default: "/var/tmp",
                summary: "where to create the temporary directory for the nodes' files"),
        ],
        notes: [
            "The larger sizes are "
                + ScaleDimension.allCases.map { "\($0.size) \($0.rawValue)" }.joined(separator: ", ") + ".",
            "CPU time is that of all nodes. Memory (anonymous), files and mappings are those of the node "
                + "with the most, after the step. A bystander writes small records to each node.",
            "\"fail over\" kills a node, usually the active controller, which costs one election. "
                + "That step and \"stop\" take the node out of the in-sync replicas. "
                + "The longest turn is that of the last one or two minutes.",
        ])

    private let dimensions: [ScaleDimension]
    private let sizes: [Int]
    private let plan: ClusterPlan

    init(_ command: ParsedCommand) {
        let chosen = command.texts("dimension").compactMap { ScaleDimension(rawValue: $0) }
        dimensions = chosen.isEmpty ? ScaleDimension.allCases : chosen
        sizes = command.texts("size").compactMap { Int($0) }
        plan = ClusterPlan(
            nodeCount: 3, server: command.textIfGiven("server") ?? ClusterPlan.neighbour,
            settings: command.texts("set"), directory: command.text("directory"))
    }

    func run() throws {
        _ = try OpenFileLimit.raise()
        for dimension in dimensions {
            var totals: [ScaleFigures] = []
            for size in sizes.isEmpty ? [dimension.size / 10, dimension.size] : sizes {
                print("\(size) \(dimension.rawValue)\n\(ScaleFigures.heading)")
                totals.append(try ScaleRun(dimension.load(size: size), plan).run())
            }
            for (small, large) in zip(totals, totals.dropFirst()) {
                print("\(dimension.rawValue): \(large.growth(since: small))\n")
            }
        }
    }
}

import Base
import TextFormats

/// The options of a tool, without their dashes.
struct ToolSyntax: Sendable {
    /// The words that the tool expects beside its options, for the help text.
    var subcommand: String?
    /// Options without a value.
    var flags: [String] = []
    /// Options that need a value.
    var values: [String]
    /// Options that take the next word as their value unless it is an option.
    var optionalValues: [String] = []
    /// Other spellings, each with the option that it stands for.
    var aliases: [String: String] = [:]
    /// Options of Kafka's tool that dmq does not serve, each with what to do instead.
    var refused: [String: String] = [:]

    static let bootstrapAdvice = "use --bootstrap-server HOST:PORT with the address of a broker"
    private static let alwaysRefused = ["zookeeper", "zk-tls-config-file", "bootstrap-controller"]

    /// Finds the option for a name or an unambiguous beginning of one.
    func option(_ typed: String) throws(ToolError) -> String {
        let names = flags + values + optionalValues + aliases.keys + ["help", "version"]
        if names.contains(typed) { return aliases[typed] ?? typed }
        if let advice = refused[typed] ?? (Self.alwaysRefused.contains(typed) ? Self.bootstrapAdvice : nil) {
            throw .usage("dmq does not serve \(typed.count == 1 ? "-" : "--")\(typed); \(advice)")
        }
        let candidates = NameSet(
            (names + refused.keys).filter { $0.hasPrefix(typed) }.map { aliases[$0] ?? $0 }
        ).sorted()
        if candidates.count == 1 { return try option(candidates[0]) }
        let near = candidates.isEmpty ? nearestSpelling(to: typed, among: names).map { [$0] } : candidates
        let shown = SecretText.isOption("--" + typed) ? typed : SecretText.omitted
        throw .usage(
            "\(shown) is not a recognized option" + (near.map { "; did you mean \(Self.list($0))?" } ?? ""))
    }

    static func list(_ options: [String]) -> String { options.map { "--" + $0 }.joined(separator: ", ") }

    var helpLines: [String] {
        let options =
            flags + values.map { $0 + " VALUE" } + optionalValues.map { $0 + " [VALUE]" }
            + aliases.filter { $0.key.count > 1 }.map { "\($0.key), the same as --\($0.value)" }
        return (subcommand.map { ["  " + $0] } ?? []) + options.sorted().map { "  --" + $0 }
    }
}

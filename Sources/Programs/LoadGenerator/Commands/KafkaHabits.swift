/// Rewrites the command lines of `kafka-producer-perf-test` and `kafka-consumer-perf-test`, where aliases of
/// options are not enough.
struct KafkaHabits {
    /// Options without a counterpart, with their numbers of values. Most only change what is printed.
    private static let idleOptions = [
        "--print-metrics": 0, "--show-detailed-stats": 0, "--hide-header": 0, "--from-latest": 0,
        "--payload-monotonic": 0, "--reporting-interval": 1, "--date-format": 1, "--socket-buffer-size": 1,
        "--num-fetch-threads": 1,
    ]
    /// Each takes all the words up to the next option.
    private static let propertyLists = ["--producer-props", "--command-property"]

    private(set) var arguments: [String] = []
    private(set) var warnings: [String] = []
    /// Whether the number of records has Kafka's name, and so its meaning: all that the topic gets.
    private(set) var countsWarmUp = false

    init(_ words: [String]) {
        var rest = words[...]
        while let word = rest.popFirst() {
            let parts = word.split(separator: "=", maxSplits: 1).map(String.init)
            let (name, attached) = (parts.first ?? word, parts.dropFirst().first)
            if Self.propertyLists.contains(name) {
                let pairs = rest.prefix { !$0.hasPrefix("-") }
                rest = rest.dropFirst(pairs.count)
                arguments += ((attached.map { [$0] } ?? []) + pairs).flatMap { ["-X", $0] }
            } else if let count = Self.idleOptions[name] {
                rest = rest.dropFirst(attached == nil ? count : 0)
                warnings.append("\(name) has no effect")
            } else if name == "--throughput", let text = attached ?? rest.first, let rate = Double(text) {
                rest = rest.dropFirst(attached == nil ? 1 : 0)
                // Kafka's tool takes fractions, and -1 for no limit.
                if rate < 0 { continue }
                let whole = Int(exactly: rate.rounded(.up))
                if let whole, Double(whole) != rate {
                    warnings.append("--throughput is rounded up to \(whole)")
                }
                arguments += ["--rate", whole.map { "\($0)" } ?? text]
            } else {
                if name == "--num-records" { countsWarmUp = true }
                arguments.append(word)
            }
        }
    }
}

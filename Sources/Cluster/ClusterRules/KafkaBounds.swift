/// Values of settings that dmq accepts, and with which a broker of Kafka 4 does not start.
public enum KafkaBounds {
    private static let minimums: [String: Int64] = [
        "segment.bytes": 1 << 20, "log.segment.bytes": 1 << 20, "max.connections.per.ip": 1,
    ]

    /// Nil if Kafka accepts the value.
    public static func problem(_ name: String, _ value: String?) -> String? {
        guard let text = value?.filter({ !$0.isWhitespace }).lowercased() else { return nil }
        if let minimum = minimums[name], Int64(text) ?? minimum < minimum {
            return "Kafka 4 does not start with \(name) below \(minimum)"
        }
        return isRefused(name, text) ? "Kafka does not accept \(name)=\(text)" : nil
    }

    private static func isRefused(_ name: String, _ text: String) -> Bool {
        if name == "log.retention.ms" { return Int64(text) == 0 }
        if name.hasSuffix(".throttled.replicas") {
            return text != "*" && !text.allSatisfy { $0.isNumber || $0 == ":" || $0 == "," }
        }
        // Java reads a hexadecimal fraction only with an exponent.
        return name.hasSuffix(".ratio") && text.contains("x") && !text.contains("p")
    }
}

extension Finding {
    /// Stored settings whose values cannot be read; nil if there are none.
    /// - Parameter lines: names one setting and its topic or broker in each line.
    public static func ofUnreadableSettings(_ lines: String?) -> Finding? {
        guard let names = lines?.split(separator: "\n"), !names.isEmpty else { return nil }
        var finding = Finding(
            .atRisk, .partitions, "stored values cannot be read: \(shortList(names, limit: 5))",
            remedy: "set them again with dmq config set")
        finding.details = [
            "settings that would delete data keep it meanwhile; the others have their defaults"
        ]
        return finding
    }
}

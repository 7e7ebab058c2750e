/// Reads the values of settings in the metadata. Brokers have validated them, and accept any case and white
/// space around a value.
enum StoredSetting {
    static func word(_ text: String) -> String { text.filter { !$0.isWhitespace }.lowercased() }

    static func isTrue(_ text: String?) -> Bool { text.map(word) == "true" }

    static func integer(_ text: String?) -> Int? { text.flatMap { Int(word($0)) } }
}

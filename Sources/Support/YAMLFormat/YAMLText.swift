/// Writes single values so that any reader of YAML gets the same text.
public enum YAMLText {
    /// Readers of YAML 1.1 take these for other types.
    private static let keywords = ["null", "true", "false", "yes", "no", "on", "off", "y", "n"]

    /// A name, in quotes unless it is a plain word.
    public static func name(_ text: String) -> String {
        let isPlain =
            text.utf8.first.map(isLetter) == true && text.utf8.last != UInt8(ascii: ":")
            && text.utf8.allSatisfy { isLetter($0) || "0123456789.-_/:=*@".utf8.contains($0) }
            && !keywords.contains(text.lowercased())
        if isPlain { return text }
        var result = "\""
        for scalar in text.unicodeScalars {
            switch scalar.properties.generalCategory {
            case _ where scalar == "\"" || scalar == "\\": result += "\\\(scalar)"
            case .control, .format, .lineSeparator, .paragraphSeparator, .unassigned:
                let digits = String(scalar.value, radix: 16, uppercase: true)
                let (letter, count) = digits.count > 4 ? ("U", 8) : ("u", 4)
                result += "\\" + letter + String(repeating: "0", count: count - digits.count) + digits
            default: result.unicodeScalars.append(scalar)
            }
        }
        return result + "\""
    }

    /// The value of a setting. Numbers that a `Double` cannot hold get quotes, because Helm would round them.
    public static func value(_ text: String) -> String {
        let isNumber = Int64(text).map { String($0) == text && $0.magnitude < 1 << 53 } ?? false
        return isNumber || text == "true" || text == "false" ? text : name(text)
    }

    private static func isLetter(_ byte: UInt8) -> Bool {
        (UInt8(ascii: "a")...UInt8(ascii: "z")).contains(byte | 0x20)
    }
}

/// Decides what a message may repeat of text that was not understood.
///
/// A password or a key gets into the wrong place easily: a line lacks its backslash, a value its quotes, or
/// the content of a file is given for its path. Messages go to logs and bug reports, so they name such text
/// by its place. They repeat only what has the form of a name, and values that do not look like secrets.
public enum SecretText {
    /// Stands in a message for text that is left out.
    public static let omitted = "..."

    // MARK: Names

    /// Whether an unknown key can be repeated: it has the form of a setting's name, or is a misspelling.
    /// - Parameters:
    ///   - nearest: the known name with the most similar spelling.
    ///   - secrets: the names of the settings whose values are secret.
    public static func isName(_ text: String, nearest: String? = nil, secrets: [String] = []) -> Bool {
        guard withoutValue(text, secrets: secrets) == text else { return false }
        if let nearest, text.count <= nearest.count + 1 { return true }
        let words = text.split(separator: ".")
        return words.count > 1
            && words.allSatisfy {
                $0.count <= longestWord && ($0 == $0.lowercased() || $0 == $0.uppercased())
            }
    }

    /// The words of names are shorter, and the parts of a signed token longer.
    private static let longestWord = 32

    /// The name of a key or a variable, without a value that follows it after a wrong separator or none.
    public static func withoutValue(_ name: String, secrets: [String] = []) -> String {
        let bytes = Array(name.utf8)
        let plain = dotted(name)
        var end = bytes.firstIndex { !isNameByte($0) } ?? bytes.count
        for secret in secrets + ["password", "secret"] {
            for range in plain[..<end].ranges(of: Array(secret.utf8)) where range.upperBound < end {
                let restOfWord = plain[range.upperBound..<end].prefix { $0 != UInt8(ascii: ".") }
                // One letter makes a plural, or a typing error.
                if restOfWord.count > 1 { end = range.upperBound }
            }
        }
        return end == bytes.count ? name : String(decoding: bytes[..<end], as: UTF8.self) + omitted
    }

    /// Whether an unknown option, with its dashes, can be repeated: it is one letter, or words in lower case.
    public static func isOption(_ text: String) -> Bool {
        let name = text.dropFirst(text.hasPrefix("--") ? 2 : 1)
        return name.count <= 1
            || hasOnlyNameCharacters(name) && name == name.lowercased() && !name.contains(where: \.isNumber)
    }

    /// Whether text has only characters that a name can have. Those outside of ASCII count, because messages
    /// have to show letters that look like others.
    public static func hasOnlyNameCharacters(_ text: some StringProtocol) -> Bool {
        text.utf8.allSatisfy(isNameByte)
    }

    private static func isNameByte(_ byte: UInt8) -> Bool {
        byte >= 0x80 || isLetter(byte) || isDigit(byte) || ".-_".utf8.contains(byte)
    }

    /// Text in lower case with dots for underscores, so that a variable reads like its setting.
    private static func dotted(_ text: String) -> [UInt8] {
        text.utf8.map { $0 == UInt8(ascii: "_") ? UInt8(ascii: ".") : isLetter($0) ? $0 | 0x20 : $0 }
    }

    // MARK: Values

    /// The secret setting that is assigned within the value of another one, as after a stray backslash.
    public static func assignedSecret(in value: String, secrets: [String]) -> String? {
        guard value.utf8.contains(where: { "=:".utf8.contains($0) }) else { return nil }
        let plain = dotted(value).filter { $0 > UInt8(ascii: " ") }
        return secrets.first { plain.contains(Array("\($0)=".utf8)) }
    }

    /// Whether text is a private key, a JAAS entry or a credential of a cloud, by the words that they have.
    public static func isCredential(_ text: String) -> Bool {
        let plain = dotted(text)
        return credentialWords.contains { plain.contains(Array($0.utf8)) }
    }

    private static let credentialWords = [
        "private key-----", "\"private.key\"", "loginmodule ", "accountkey=", "sharedaccesssignature=",
        "&sig=", "?sig=",
    ]

    /// Whether a value should stay out of messages.
    public static func looksSecret(_ text: String) -> Bool {
        let isURLWithLogin = text.contains("://") && (text.contains("@") || text.contains("?"))
        return isURLWithLogin || isCredential(text) || hasEncodedKey(text)
            || assignedSecret(in: text, secrets: ["password", "secret", "key", "token"]) != nil
    }

    /// The value, or `omitted` if it looks like a secret.
    public static func shown(_ value: String) -> String { looksSecret(value) ? omitted : value }

    /// Whether what was given as the path of a file that cannot be read looks like the content of one.
    public static func isContent(_ path: String) -> Bool {
        looksSecret(path) || path.contains { "{=\n".contains($0) }
            || path.split(separator: "/").contains { $0.utf8.count > 128 }
    }

    /// What a message calls a file that cannot be read.
    public static func shownPath(_ path: String) -> String {
        isContent(path) ? "a path that looks like its content" : path
    }

    /// Whether text has 32 characters of Base64 in a row, with more capitals than words and paths have.
    private static func hasEncodedKey(_ text: String) -> Bool {
        text.utf8.split { !isLetter($0) && !isDigit($0) && !"+/".utf8.contains($0) }.contains { run in
            let capitals = run.count { isLetter($0) && $0 & 0x20 == 0 }
            return run.count >= 32 && 5 * capitals >= run.count && !run.allSatisfy(isLetter)
        }
    }

    private static func isLetter(_ byte: UInt8) -> Bool {
        (UInt8(ascii: "a")...UInt8(ascii: "z")).contains(byte | 0x20)
    }

    private static func isDigit(_ byte: UInt8) -> Bool {
        (UInt8(ascii: "0")...UInt8(ascii: "9")).contains(byte)
    }
}

internal import TextFormats

/// Removes logins and queries from the URLs in a text. Findings and errors may quote the URL of a bucket, a
/// collector or a token issuer, and those parts are where a URL has its secrets.
package enum URLSecrets {
    /// JSON stays valid, because a URL ends at a quote or a backslash.
    package static func removed(from bytes: [UInt8]) -> [UInt8] {
        let omitted = Array(SecretText.omitted.utf8)
        var result: [UInt8] = []
        result.reserveCapacity(bytes.count)
        var rest = bytes[...]
        while let colon = rest.firstIndex(of: UInt8(ascii: ":")) {
            result += rest[...colon]
            rest = rest[(colon + 1)...]
            guard rest.starts(with: "//".utf8) else { continue }
            var url = rest.prefix { $0 > 0x20 && $0 != UInt8(ascii: "\"") && $0 != UInt8(ascii: "\\") }
            rest = rest[url.endIndex...]
            let query = url.firstIndex(of: UInt8(ascii: "?"))
            if let login = url.lastIndex(of: UInt8(ascii: "@")) {
                result += Array("//".utf8) + omitted
                // With a question mark before it, either of the two may belong to a secret.
                if let query, query < login { continue }
                url = url[login...]
            }
            result += query.map { Array(url[...$0]) + omitted } ?? Array(url)
        }
        return result + rest
    }
}

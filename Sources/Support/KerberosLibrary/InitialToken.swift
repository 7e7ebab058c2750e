// The first token of a login with Kerberos (RFC 4121, section 4.1; RFC 4120, section 5.5.1), in DER:
//
//   0x60  the mechanism's OID, the bytes 01 00, and the request:
//     0x6E, 0x30
//       0xA3  the ticket: 0x61, 0x30, and in its field 0xA3 the part that the service's key encrypts
//       0xA4  the authenticator, which the session key encrypts
//
// An encrypted part is 0x30, whose field 0xA0 has the number of its cipher as an integer, 0x02.

/// Reads the ciphers of a login, which GSS-API does not tell.
enum InitialToken {
    /// AES with SHA-1 and with SHA-2, and Camellia. DES, triple DES and RC4 are deprecated (RFC 8429).
    private static let strongCiphers: Set<UInt8> = [17, 18, 19, 20, 25, 26]

    /// Whether both the service's key and the session key are strong. False for a malformed token.
    static func hasStrongCiphers(_ token: [UInt8]) -> Bool {
        guard var body = content(at: [0x60], in: token[...]), takeElement(&body) != nil,
            let request = content(at: [0x6E, 0x30], in: body.dropFirst(2))
        else { return false }
        let parts: [[UInt8]] = [[0xA3, 0x61, 0x30, 0xA3], [0xA4]]
        return parts.allSatisfy { path in
            guard let number = content(at: path + [0x30, 0xA0, 0x02], in: request), number.count == 1 else {
                return false
            }
            return number.allSatisfy(strongCiphers.contains)
        }
    }

    /// The content of the element that the tags lead to, each within the one before.
    private static func content(at tags: [UInt8], in bytes: ArraySlice<UInt8>) -> ArraySlice<UInt8>? {
        var (rest, tags) = (bytes, tags[...])
        while let wanted = tags.first {
            guard let (tag, content) = takeElement(&rest) else { return nil }
            if tag == wanted { (rest, tags) = (content, tags.dropFirst()) }
        }
        return rest
    }

    private static func takeElement(_ rest: inout ArraySlice<UInt8>) -> (UInt8, ArraySlice<UInt8>)? {
        guard let tag = rest.popFirst(), let first = rest.popFirst() else { return nil }
        var length = Int(first)
        if first >= 0x80 {
            let count = Int(first & 0x7F)
            guard (1...4).contains(count), count <= rest.count else { return nil }
            length = rest.prefix(count).reduce(0) { $0 << 8 | Int($1) }
            rest = rest.dropFirst(count)
        }
        guard length <= rest.count else { return nil }
        defer { rest = rest.dropFirst(length) }
        return (tag, rest.prefix(length))
    }
}

internal import Base

/// The first message of a client with OAUTHBEARER (RFC 7628, section 3.1). `^A` is the byte 1:
///
///   n,a=USER,^Aauth=Bearer TOKEN^Aname=value^A^A
///
/// The user may be missing, and there may be any number of extensions (KIP-342), which dmq does not use.
struct BearerMessage: Hashable {
    /// The user that the client asks to act as; empty: that of the token.
    let authorizationID: String
    let token: String

    /// The only message of a client after it has been refused.
    static let dismissal: [UInt8] = [1]

    init(token: String) {
        authorizationID = ""
        self.token = token
    }

    init(parsing bytes: [UInt8]) throws(SaslFailure) {
        guard let text = String(validating: bytes, as: UTF8.self) else {
            throw SaslFailure("the message of OAUTHBEARER is not text")
        }
        let parts = text.utf8.split(separator: 1, omittingEmptySubsequences: false).map { Substring($0) }
        guard parts.count >= 4, parts.suffix(2).allSatisfy(\.isEmpty), parts[0].hasPrefix("n,"),
            parts[0].hasSuffix(",")
        else { throw SaslFailure("the message of OAUTHBEARER cannot be read") }
        let user = parts[0].dropFirst(2).dropLast()
        guard user.isEmpty || user.hasPrefix("a="), !user.contains(",") else {
            throw SaslFailure("the message of OAUTHBEARER cannot be read")
        }
        authorizationID = String(user.dropFirst(2)).replacing("=2C", with: ",").replacing("=3D", with: "=")
        var token: String?
        for pair in parts[1..<parts.count - 2] {
            guard let equals = pair.firstIndex(of: "=") else {
                throw SaslFailure("the message of OAUTHBEARER has a field without a value")
            }
            guard pair[..<equals] == "auth" else { continue }
            let words = pair[pair.index(after: equals)...].split(separator: " ", maxSplits: 1)
            guard token == nil, words.count == 2, words[0].lowercased() == "bearer" else {
                throw SaslFailure("the message of OAUTHBEARER has no bearer token")
            }
            token = words[1].filter { $0 != " " }
        }
        guard let token, !token.isEmpty else {
            throw SaslFailure("the message of OAUTHBEARER has no bearer token")
        }
        self.token = token
    }

    var bytes: [UInt8] { Array("n,,\u{1}auth=Bearer \(token)\u{1}\u{1}".utf8) }
}

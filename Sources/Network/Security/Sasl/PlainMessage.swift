/// The only message of PLAIN (RFC 4616): `authorization ID NUL user NUL password`.
struct PlainMessage: Hashable {
    /// Empty: the user itself.
    let authorizationID: String
    let user: String
    let password: String

    init(user: String, password: String) {
        authorizationID = ""
        self.user = user
        self.password = password
    }

    init(parsing bytes: [UInt8]) throws(SaslFailure) {
        let parts = bytes.split(separator: 0, omittingEmptySubsequences: false)
        guard parts.count == 3 else {
            throw SaslFailure("the message of PLAIN has \(parts.count) parts and not 3")
        }
        var texts: [String] = []
        for part in parts {
            guard let text = String(validating: part, as: UTF8.self) else {
                throw SaslFailure("the message of PLAIN is not text")
            }
            texts.append(text)
        }
        (authorizationID, user, password) = (texts[0], texts[1], texts[2])
        if user.isEmpty { throw SaslFailure("the message of PLAIN has no user name") }
        if password.isEmpty { throw SaslFailure("the message of PLAIN has no password") }
    }

    var bytes: [UInt8] { Array("\(authorizationID)\0\(user)\0\(password)".utf8) }
}

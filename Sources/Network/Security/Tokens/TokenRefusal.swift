internal import TextFormats

/// Why a token is not accepted, for this side's log and for the client.
public struct TokenRefusal: Error, Hashable, Sendable, CustomStringConvertible {
    /// For people. Says nothing that the owner of the token cannot see in it.
    public let description: String
    /// The scopes that the token lacks.
    public let scopes: [String]

    init(_ description: String, scopes: [String] = []) {
        self.description = description
        self.scopes = scopes
    }

    /// As RFC 7628 and Kafka have it, with the reason: `{"status":"invalid_token", ...}`.
    public var json: String {
        var json = JSONText()
        json.object { json in
            json.field("status", scopes.isEmpty ? "invalid_token" : "insufficient_scope")
            if !scopes.isEmpty { json.field("scope", scopes.joined(separator: " ")) }
            json.field("error_description", description)
        }
        return String(decoding: json.bytes, as: UTF8.self)
    }
}

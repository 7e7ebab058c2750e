internal import Base
internal import Security
internal import TextFormats

/// The login sessions of a node, in its memory.
///
/// A token stands for the `Authorization` header with which its session began. Connections log in with
/// that header again and again, so a session ends with its password, its user or its bearer token.
struct LoginSessions: Sendable {
    private struct Session {
        /// Of the token, so that the time of a comparison reveals nothing about it.
        let digest: [UInt8]
        let authorization: String
        let owner: String
        let listener: String
        /// In nanoseconds of the monotonic clock.
        let end: UInt64
    }

    static let lifetimeMilliseconds: Int64 = 12 * 3_600_000
    /// A further session replaces the oldest. The second limit keeps one user from ending those of others.
    static let limit = 1000
    static let limitPerOwner = 32

    /// Oldest first.
    private var sessions: [Session] = []

    /// The token in an `Authorization` header; nil for other schemes.
    static func token(in header: String) -> String? {
        let parts = header.split(separator: " ")
        return parts.count == 2 && parts[0].lowercased() == "session" ? String(parts[1]) : nil
    }

    private static func digest(_ token: String) -> [UInt8] { HashFunction.sha256.digest(Array(token.utf8)) }

    /// - Returns: the token.
    mutating func begin(_ authorization: String, owner: String, listener: String, now: UInt64) -> String {
        sessions.removeAll { $0.end <= now }
        let owned = sessions.indices.filter { sessions[$0].owner == owner }
        if owned.count >= Self.limitPerOwner { sessions.remove(at: owned[0]) }
        if sessions.count >= Self.limit { sessions.removeFirst() }
        let token = Base64.urlText(SecretBytes.random(count: 32))
        sessions.append(
            Session(
                digest: Self.digest(token), authorization: authorization, owner: owner, listener: listener,
                end: now.adding(milliseconds: Self.lifetimeMilliseconds)))
        return token
    }

    /// The header that a token stands for; nil if the listener has no such session.
    mutating func authorization(for token: String, listener: String, now: UInt64) -> String? {
        sessions.removeAll { $0.end <= now }
        let digest = Self.digest(token)
        return sessions.first { $0.digest == digest && $0.listener == listener }?.authorization
    }

    mutating func end(_ token: String) {
        let digest = Self.digest(token)
        sessions.removeAll { $0.digest == digest }
    }
}

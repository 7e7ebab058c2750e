internal import Names

/// The parts of `SCHEME://LOGIN@HOST/PATH`, as they were written: nothing is decoded or normalized.
///
/// libcurl has a parser too, but settings are checked before that library is loaded, and without it.
public struct URLParts: Sendable {
    /// Letters and digits, in the case that they were given in; may be empty.
    public let scheme: String
    /// All that follows `://`.
    public let rest: String

    /// Nil if the text does not begin with a scheme and `://`.
    public init?(_ text: String) {
        scheme = String(text.prefix { $0.isLetter || $0.isNumber })
        let tail = text.utf8.dropFirst(scheme.utf8.count)
        guard tail.starts(with: "://".utf8) else { return nil }
        rest = String(decoding: tail.dropFirst(3), as: UTF8.self)
    }

    /// Whether the scheme is `http` or `https`, in lower case.
    public var isWeb: Bool { scheme == "http" || scheme == "https" }

    /// Whether the scheme is `http` or `https`, in any case.
    public var isWebInAnyCase: Bool { ["http", "https"].contains(scheme.lowercased()) }

    /// The host with its login and port, and then the parts of the path. Empty parts are left out.
    public var segments: [String] { rest.split(separator: "/").map { String($0) } }

    /// The text before the last `@`. An `@` in the path counts too, because a password may contain a slash.
    public var login: String? {
        rest.utf8.lastIndex(of: UInt8(ascii: "@")).map { String(decoding: rest.utf8[..<$0], as: UTF8.self) }
    }

    /// The host and the path: `rest` without the login.
    public var location: String {
        String(decoding: rest.utf8.dropFirst(login.map { $0.utf8.count + 1 } ?? 0), as: UTF8.self)
    }

    /// Whether the URL names a web server, perhaps with a path, and has no login, query, fragment, space or
    /// control character. Messages may show such a URL, and a path can be appended to it.
    public var isPlainWebAddress: Bool {
        isWeb && !segments.isEmpty && rest.utf8.allSatisfy { $0 > 0x20 && !"@?#".utf8.contains($0) }
    }
}

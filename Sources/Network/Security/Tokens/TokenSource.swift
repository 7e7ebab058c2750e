internal import Base
internal import SystemIO
internal import TextFormats
internal import WebClient

/// Where this process has the tokens from with which it authenticates at other nodes. Any thread.
public final class TokenSource: Sendable, CustomStringConvertible {
    /// The client credentials grant of OAuth 2 (RFC 6749, section 4.4).
    public struct Endpoint: Hashable, Sendable {
        public var url: String
        public var clientID: String
        public var clientSecret: String
        public var scope: String?
        /// `sasl.oauthbearer.header.urlencode`: whether ID and secret are escaped, as RFC 6749 asks for and
        /// many issuers do not expect.
        public var isEscaped = false
        /// The path of a truststore; nil: the authorities of the system.
        public var authorities: String?
        var authoritiesPassword: String?

        public init(url: String, clientID: String, clientSecret: String, scope: String? = nil) {
            self.url = url
            self.clientID = clientID
            self.clientSecret = clientSecret
            self.scope = scope
        }
    }

    /// Where the tokens come from.
    public enum Origin: Hashable, Sendable {
        case text(String)
        /// Read for each login, so that the token can be replaced.
        case file(String)
        case endpoint(Endpoint)
        /// Tokens without a signature for this user, as Kafka's `unsecuredLoginStringClaim_sub`.
        case unsecured(user: String)
    }

    private struct Kept: Sendable {
        let token: String
        /// In milliseconds since the Unix epoch.
        let renewal: Int64
    }

    private let origin: Origin
    private let clock: any TimeSource
    private let kept = Locked<Kept?>(nil)

    /// A token is kept for this share of its life, as Kafka's clients do (sasl.login.refresh.window.factor).
    private static let keptPercentage: Int64 = 80
    /// Of tokens that do not say when they end.
    private static let unknownLifeMilliseconds: Int64 = 60_000
    private static let unsecuredLifeMilliseconds: Int64 = 3_600_000

    public convenience init(_ origin: Origin) { self.init(origin, SystemClock()) }

    init(_ origin: Origin, _ clock: any TimeSource) {
        self.origin = origin
        self.clock = clock
    }

    /// Without secrets, so that a log line never has them.
    public var description: String {
        switch origin {
        case .text: "a token of the settings"
        case .file(let path): "the token in \(path)"
        case .endpoint(let endpoint): endpoint.clientID
        case .unsecured(let user): user
        }
    }

    /// A token that has not ended. May wait for its issuer: not for lanes.
    func token() throws(TokenError) -> String {
        switch origin {
        case .text(let token): return token
        case .file(let path):
            let bytes = try TokenFile.read(path, maximumByteCount: JSONWebToken.maximumByteCount)
            return String(decoding: bytes, as: UTF8.self).filter { !$0.isWhitespace }
        case .unsecured(let user): return unsecuredToken(user)
        case .endpoint(let endpoint):
            let now = clock.wallClockMilliseconds()
            if let kept = kept.withLock({ $0 }), now < kept.renewal { return kept.token }
            let new = try fetch(endpoint, now: now)
            kept.withLock { $0 = new }
            return new.token
        }
    }

    private func fetch(_ endpoint: Endpoint, now: Int64) throws(TokenError) -> Kept {
        let escape = endpoint.isEscaped ? Self.escaped : { $0 }
        var request = WebRequest(url: endpoint.url)
        let credentials = "\(escape(endpoint.clientID)):\(escape(endpoint.clientSecret))"
        request.headers.append("Authorization: Basic " + Base64.text(Array(credentials.utf8)))
        let form =
            "grant_type=client_credentials" + (endpoint.scope.map { "&scope=" + Self.escaped($0) } ?? "")
        request.content = Array(form.utf8)
        try request.useTruststore(endpoint.authorities, password: endpoint.authoritiesPassword)
        let answer = try request.sendToIssuer()
        let json = OrderedJSON(parsing: answer.body)
        guard (200...201).contains(answer.status), let token = json?["access_token"]?.text else {
            // Such errors have no secrets (RFC 6749, section 5.2).
            let reason = [json?["error"]?.text, json?["error_description"]?.text].compactMap(\.self)
            throw TokenError(
                "\(endpoint.url) gives no token: status \(answer.status)"
                    + (reason.isEmpty ? "" : ", " + reason.joined(separator: ": ")))
        }
        let end = (try? JSONWebToken(parsing: token).milliseconds("exp")).flatMap(\.self)
        let life =
            end.map { $0 - now } ?? json?["expires_in"]?.integer.map { Int64(Int32(clamping: $0)) * 1000 }
            ?? Self.unknownLifeMilliseconds
        return Kept(token: token, renewal: now + life / 100 * Self.keptPercentage)
    }

    private func unsecuredToken(_ user: String) -> String {
        let now = clock.wallClockMilliseconds()
        var claims = JSONText()
        claims.object { json in
            json.field("sub", user)
            json.field("iat", now / 1000)
            json.field("exp", (now + Self.unsecuredLifeMilliseconds) / 1000)
        }
        return Base64.urlText(Array("{\"alg\":\"none\"}".utf8)) + "." + Base64.urlText(claims.bytes) + "."
    }

    /// As HTML forms have it (application/x-www-form-urlencoded).
    private static func escaped(_ text: String) -> String {
        let encoded = PercentText.encode(text, keeping: "-._* ")
        return encoded.split(separator: " ", omittingEmptySubsequences: false).joined(separator: "+")
    }
}

/// Files with tokens and keys, which are small.
enum TokenFile {
    static func read(_ path: String, maximumByteCount: Int) throws(TokenError) -> [UInt8] {
        do throws(IOError) {
            return try WholeFile.read(path, maximumByteCount: maximumByteCount)
        } catch {
            throw TokenError("\(path): \(error.errno)")
        }
    }
}

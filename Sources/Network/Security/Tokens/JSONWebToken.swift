internal import TextFormats

/// A signed token in its compact form (RFC 7515, RFC 7519): three parts in Base64 with dots between them,
///
///   {"alg": "RS256", "kid": "2026-1"} . {"sub": "alice", "exp": 1800000000, ...} . signature
///
/// Reading one checks its form only. `TokenRules` checks the signature and the claims.
struct JSONWebToken: Sendable {
    /// Tokens with many groups of a user take a few thousand bytes.
    static let maximumByteCount = 64 << 10

    /// `alg` as it was written.
    let algorithmName: String
    let keyID: String?
    let claims: OrderedJSON
    /// What the signature is about: the first two parts as they came.
    let signedBytes: [UInt8]
    let signature: [UInt8]

    /// Nil for `none`, and for all that cannot be checked with a public key.
    var algorithm: SignatureAlgorithm? { SignatureAlgorithm(rawValue: algorithmName) }

    init(parsing text: String) throws(TokenError) {
        let byteCount = text.utf8.count
        guard byteCount <= Self.maximumByteCount else {
            throw TokenError("the token has \(byteCount) bytes, at most \(Self.maximumByteCount) are read")
        }
        let parts = text.utf8.split(separator: UInt8(ascii: "."), omittingEmptySubsequences: false)
        guard parts.count == 3 else {
            throw TokenError("the token is no JSON Web Token: it has \(parts.count) parts and not 3")
        }
        let header = try Self.object(parts[0], "header")
        claims = try Self.object(parts[1], "claims")
        guard let algorithm = header["alg"]?.text else { throw TokenError("the token names no algorithm") }
        // Extensions that a reader must understand (RFC 7515, section 4.1.11). There is none that dmq knows.
        if header["crit"] != nil { throw TokenError("the token has extensions that dmq does not know") }
        algorithmName = algorithm
        keyID = header["kid"]?.text
        guard let signature = Base64.bytes(urlText: String(Substring(parts[2]))) else {
            throw TokenError("the signature of the token cannot be read")
        }
        self.signature = signature
        signedBytes = Array(text.utf8[..<parts[1].endIndex])
    }

    private static func object(
        _ part: Substring.UTF8View, _ name: String
    ) throws(TokenError) -> OrderedJSON {
        guard let bytes = Base64.bytes(urlText: Substring(part)), let value = OrderedJSON(parsing: bytes),
            case .object = value
        else { throw TokenError("the \(name) of the token cannot be read") }
        return value
    }

    /// A claim with a time (NumericDate), in milliseconds since the Unix epoch; nil if it is absent.
    func milliseconds(_ claim: String) throws(TokenError) -> Int64? {
        guard let value = claims[claim] else { return nil }
        guard let seconds = value.double, (0...Self.latestSecond).contains(seconds) else {
            throw TokenError("the claim \(claim) of the token is no time")
        }
        return Int64(seconds * 1000)
    }

    /// In the year 9999.
    private static let latestSecond = 253_402_300_799.0

    /// A claim that is one text or a list of them, such as `aud`; nil if it is absent.
    func texts(_ claim: String) throws(TokenError) -> [String]? {
        switch claims[claim] {
        case nil, .null: return nil
        case .text(let text): return [text]
        case .array(let values):
            let texts = values.compactMap(\.text)
            if texts.count == values.count { return texts }
        default: break
        }
        throw TokenError("the claim \(claim) of the token is neither text nor a list of texts")
    }
}

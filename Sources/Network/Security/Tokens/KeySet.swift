internal import TextFormats

/// The public keys of a token issuer, as a JSON Web Key Set (RFC 7517): `{"keys": [{"kty": "RSA", ...}]}`.
public struct KeySet: Sendable {
    struct Key: Sendable {
        /// `kid`; tokens name the key that they are signed with.
        let id: String?
        /// `alg`; nil: all that fit the key.
        let algorithm: SignatureAlgorithm?
        let key: VerificationKey
    }

    /// Of the document. Issuers have a few keys of a few hundred bytes, some with certificates.
    public static let maximumByteCount = 1 << 20
    /// Tokens without a key ID are checked with every key that fits.
    static let maximumKeyCount = 100

    let keys: [Key]

    /// Keys that dmq does not know, or that are not for signatures, are left out.
    /// - Throws: why the text is no key set, or has no key to check signatures with.
    public init(parsing bytes: [UInt8]) throws(TokenError) {
        guard bytes.count <= Self.maximumByteCount else {
            throw TokenError("it has \(bytes.count) bytes, and at most \(Self.maximumByteCount) are read")
        }
        let document: OrderedJSON
        do throws(JSONError) {
            document = try OrderedJSON.parseDocument(bytes)
        } catch {
            throw TokenError("it is no JSON: \(error)")
        }
        guard let entries = document["keys"]?.array else { throw TokenError("it has no list \"keys\"") }
        guard entries.count <= Self.maximumKeyCount else {
            throw TokenError("it has \(entries.count) keys, and at most \(Self.maximumKeyCount) are read")
        }
        keys = entries.compactMap { Self.key($0) }
        if keys.isEmpty { throw TokenError("none of its \(entries.count) keys can check signatures") }
    }

    private static func key(_ entry: OrderedJSON) -> Key? {
        if let use = entry["use"]?.text, use != "sig" { return nil }
        let algorithm = entry["alg"]?.text
        // A key for another algorithm must not be used for this one.
        let known = algorithm.flatMap { SignatureAlgorithm(rawValue: $0) }
        if algorithm != nil && known == nil { return nil }
        func number(_ name: String) -> [UInt8] {
            entry[name]?.text.flatMap { Base64.bytes(urlText: $0) } ?? []
        }
        let key: VerificationKey? =
            switch entry["kty"]?.text {
            case "RSA": .rsa(modulus: number("n"), exponent: number("e"))
            case "EC":
                entry["crv"]?.text.flatMap { EllipticCurve(rawValue: $0) }.flatMap {
                    .point(x: number("x"), y: number("y"), on: $0)
                }
            default: nil
            }
        guard let key, known.map(key.fits) ?? true else { return nil }
        return Key(id: entry["kid"]?.text, algorithm: known, key: key)
    }

    /// Whether a key may have signed the token, as far as its header says.
    func hasKey(for token: JSONWebToken) -> Bool { !candidates(token).isEmpty }

    private func candidates(_ token: JSONWebToken) -> [Key] {
        guard let algorithm = token.algorithm else { return [] }
        return keys.filter {
            (token.keyID == nil || $0.id == token.keyID) && ($0.algorithm ?? algorithm) == algorithm
                && $0.key.fits(algorithm)
        }
    }

    /// Whether one of the keys has signed the token.
    func verifies(_ token: JSONWebToken) -> Bool {
        guard let algorithm = token.algorithm else { return false }
        return candidates(token).contains {
            $0.key.verifies(token.signature, of: token.signedBytes, algorithm)
        }
    }
}

/// Why a token, or a key set, is not accepted. Never contains the token.
public struct TokenError: Error, Hashable, Sendable, CustomStringConvertible {
    public let description: String

    public init(_ description: String) { self.description = description }
}

internal import Base
internal import COpenSSL

/// A public key that checks the signatures of tokens, computed by OpenSSL.
public final class VerificationKey: @unchecked Sendable {
    // @unchecked: the key is never changed, and OpenSSL allows any number of threads to use it.
    private let key: OpaquePointer
    private let curve: EllipticCurve?

    /// RFC 7518 asks for 2,048 bits at least. A key of more than 8,192 takes milliseconds to check with.
    static let modulusByteCounts = 256...1024
    /// All exponents in use are 65,537; a long one makes each check slow.
    static let exponentByteCounts = 1...8

    private init(_ key: OpaquePointer, _ curve: EllipticCurve?) {
        self.key = key
        self.curve = curve
    }

    deinit { EVP_PKEY_free(key) }

    /// An RSA key from its numbers, the highest byte first. Nil for sizes that are not allowed.
    public static func rsa(modulus: [UInt8], exponent: [UInt8]) -> VerificationKey? {
        let modulus = Array(modulus.drop { $0 == 0 })
        let exponent = Array(exponent.drop { $0 == 0 })
        guard modulusByteCounts.contains(modulus.count), exponentByteCounts.contains(exponent.count) else {
            return nil
        }
        defer { ERR_clear_error() }
        return dmq_make_rsa_key(modulus, Int32(modulus.count), exponent, Int32(exponent.count)).map {
            VerificationKey($0, nil)
        }
    }

    /// A key on an elliptic curve. Nil if the point is not on the curve.
    static func point(x: [UInt8], y: [UInt8], on curve: EllipticCurve) -> VerificationKey? {
        guard x.count == curve.byteCount, y.count == curve.byteCount else { return nil }
        defer { ERR_clear_error() }
        let uncompressed = [0x04] + x + y
        return dmq_make_curve_key(curve.rawValue, uncompressed, uncompressed.count).map {
            VerificationKey($0, curve)
        }
    }

    /// Whether the key is of the kind that the algorithm needs.
    func fits(_ algorithm: SignatureAlgorithm) -> Bool {
        switch algorithm.family {
        case .pkcs1, .pss: curve == nil
        case .ellipticCurve(let needed): curve == needed
        }
    }

    /// Whether the owner of the key has signed these bytes. Takes up to a millisecond with P-521, and much
    /// less with the others.
    func verifies(_ signature: [UInt8], of bytes: [UInt8], _ algorithm: SignatureAlgorithm) -> Bool {
        guard fits(algorithm) else { return false }
        // What is left in the queue of errors would be taken for one of the next TLS connection.
        defer { ERR_clear_error() }
        guard let context = EVP_MD_CTX_new() else { return false }
        defer { EVP_MD_CTX_free(context) }
        var details: OpaquePointer?
        guard EVP_DigestVerifyInit(context, &details, algorithm.digest, nil, key) == 1 else { return false }
        var signature = signature
        switch algorithm.family {
        case .pkcs1: break
        case .pss:
            guard EVP_PKEY_CTX_set_rsa_padding(details, RSA_PKCS1_PSS_PADDING) == 1,
                EVP_PKEY_CTX_set_rsa_pss_saltlen(details, RSA_PSS_SALTLEN_DIGEST) == 1
            else { return false }
        case .ellipticCurve(let curve):
            guard signature.count == 2 * curve.byteCount else { return false }
            signature = Self.sequence(
                signature.prefix(curve.byteCount), signature.suffix(curve.byteCount))
        }
        return EVP_DigestVerify(context, signature, signature.count, bytes, bytes.count) == 1
    }

    /// Two numbers as OpenSSL expects the signature of an elliptic curve: SEQUENCE { INTEGER, INTEGER } in
    /// DER. Tokens have them one behind the other.
    private static func sequence(_ first: ArraySlice<UInt8>, _ second: ArraySlice<UInt8>) -> [UInt8] {
        func integer(_ bytes: ArraySlice<UInt8>) -> [UInt8] {
            var digits = Array(bytes.drop { $0 == 0 })
            // The highest bit is the sign.
            if (digits.first ?? 0x80) >= 0x80 { digits.insert(0, at: 0) }
            return [0x02, UInt8(digits.count)] + digits
        }
        let content = integer(first) + integer(second)
        // At most 2 * 69 bytes: a length of more than 127 takes a byte that says so.
        return [0x30] + (content.count > 127 ? [0x81] : []) + [UInt8(content.count)] + content
    }
}

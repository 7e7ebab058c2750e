internal import Base
internal import COpenSSL

/// SHA-256 and SHA-512 with what is built on them, computed by OpenSSL.
public enum HashFunction: Sendable, Hashable, CaseIterable {
    case sha256, sha512

    /// Of a digest.
    public var byteCount: Int {
        switch self {
        case .sha256: 32
        case .sha512: 64
        }
    }

    private var method: OpaquePointer? {
        switch self {
        case .sha256: EVP_sha256()
        case .sha512: EVP_sha512()
        }
    }

    /// The digest of `bytes`.
    public func digest(_ bytes: [UInt8]) -> [UInt8] {
        var result = [UInt8](repeating: 0, count: byteCount)
        var count: UInt32 = 0
        let isDone = EVP_Digest(bytes, bytes.count, &result, &count, method, nil)
        invariant(isDone == 1 && Int(count) == byteCount, "OpenSSL cannot compute \(self)")
        return result
    }

    /// HMAC (RFC 2104).
    public func authenticationCode(_ bytes: [UInt8], key: [UInt8]) -> [UInt8] {
        var result = [UInt8](repeating: 0, count: byteCount)
        var count: UInt32 = 0
        let isDone = HMAC(method, key, Int32(key.count), bytes, bytes.count, &result, &count)
        invariant(isDone != nil && Int(count) == byteCount, "OpenSSL cannot compute HMAC with \(self)")
        return result
    }

    /// PBKDF2 (RFC 8018) with this HMAC and a key of the digest's length. Takes milliseconds, which is its
    /// purpose: not for lanes.
    public func stretchedKey(password: [UInt8], salt: [UInt8], iterations: Int) -> [UInt8] {
        var result = [UInt8](repeating: 0, count: byteCount)
        let isDone = PKCS5_PBKDF2_HMAC(
            password.map { CChar(bitPattern: $0) }, Int32(password.count), salt, Int32(salt.count),
            Int32(clamping: iterations), method, Int32(byteCount), &result)
        invariant(isDone == 1, "OpenSSL cannot compute PBKDF2 with \(self)")
        return result
    }
}

/// Comparisons of secrets.
public enum ConstantTime {
    /// Whether the bytes are equal, in a time that depends on their number only.
    public static func equals(_ left: [UInt8], _ right: [UInt8]) -> Bool {
        left.count == right.count && CRYPTO_memcmp(left, right, left.count) == 0
    }

    /// The same for text of any length, whose length does not show either.
    public static func equals(_ left: String, _ right: String) -> Bool {
        equals(HashFunction.sha256.digest(Array(left.utf8)), HashFunction.sha256.digest(Array(right.utf8)))
    }
}

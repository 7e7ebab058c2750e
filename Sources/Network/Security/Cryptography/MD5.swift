internal import Base
internal import COpenSSL

/// The hash that names schemas. It protects nothing.
public enum MD5 {
    /// Returns 16 bytes.
    public static func digest(_ bytes: [UInt8]) -> [UInt8] {
        var result = [UInt8](repeating: 0, count: 16)
        let isDone = EVP_Digest(bytes, bytes.count, &result, nil, method, nil)
        invariant(isDone == 1, "OpenSSL has not computed MD5")
        return result
    }

    /// A library context of its own has the default provider, even where the system's is limited to FIPS.
    nonisolated(unsafe) private static let method = EVP_MD_fetch(OSSL_LIB_CTX_new(), "MD5", nil)
}

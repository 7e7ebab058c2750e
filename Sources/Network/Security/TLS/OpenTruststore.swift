internal import COpenSSL

/// Reads a PKCS#12 truststore whose password is not given. Like Java, this skips the check of integrity
/// and the encrypted parts.
enum OpenTruststore {
    /// The certificates that are not encrypted, as PEM; nil if the bytes are no PKCS#12 store.
    static func certificates(in bytes: [UInt8]) -> [UInt8]? {
        let (input, output) = (BIO_new(BIO_s_mem()), BIO_new(BIO_s_mem()))
        defer {
            BIO_free(input)
            BIO_free(output)
            ERR_clear_error()
        }
        BIO_write(input, bytes, Int32(clamping: bytes.count))
        guard let store = d2i_PKCS12_bio(input, nil) else { return nil }
        defer { PKCS12_free(store) }
        guard let parts = PKCS12_unpack_authsafes(store) else { return nil }
        defer { OPENSSL_sk_free(parts) }
        while let part = OPENSSL_sk_shift(parts)?.assumingMemoryBound(to: PKCS7.self) {
            defer { PKCS7_free(part) }
            guard let bags = PKCS12_unpack_p7data(part) else { continue }
            defer { OPENSSL_sk_free(bags) }
            while let bag = OpaquePointer(OPENSSL_sk_shift(bags)) {
                defer { PKCS12_SAFEBAG_free(bag) }
                guard let certificate = PKCS12_SAFEBAG_get1_cert(bag) else { continue }
                PEM_write_bio_X509(output, certificate)
                X509_free(certificate)
            }
        }
        let count = BIO_ctrl_pending(output)
        var text = [UInt8](repeating: 0, count: count)
        BIO_read(output, &text, Int32(clamping: count))
        return text
    }
}

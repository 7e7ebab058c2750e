internal import COpenSSL

/// What messages and principals tell of a certificate.
enum CertificateText {
    /// The subject as OpenSSL writes it, as in `CN=node1,O=Example`.
    static func subject(_ certificate: OpaquePointer) -> String {
        written { dmq_x509_write_subject($0, certificate) }
    }

    /// The end of its validity.
    static func end(_ certificate: OpaquePointer) -> String {
        written { ASN1_TIME_print($0, X509_get0_notAfter(certificate)) }
    }

    /// What `write` puts into a stream of OpenSSL's.
    static func written(_ write: (OpaquePointer) -> Int32) -> String {
        guard let memory = BIO_new(BIO_s_mem()) else { return "" }
        defer { BIO_free(memory) }
        _ = write(memory)
        var start: UnsafeMutablePointer<CChar>?
        let byteCount = dmq_bio_text(memory, &start)
        guard let start, byteCount > 0 else { return "" }
        return String(decoding: UnsafeRawBufferPointer(start: start, count: byteCount), as: UTF8.self)
    }
}

internal import Base
internal import COpenSSL

/// Certificates and a private key as OpenSSL holds them. Freed with the object, exactly once.
final class TLSCredentials {
    private(set) var certificates: [OpaquePointer] = []
    private(set) var key: OpaquePointer?
    let source: TLSSource
    /// Certificates of a PKCS#12 store have no certain order.
    let isOrdered: Bool

    /// More certificates in one store are a mistake; the CAs of an operating system are about 150.
    static let certificateLimit = 10_000

    /// - Parameter needsKey: whether it is to prove an identity.
    init(_ store: TLSStore, keyPassword: String?, needsKey: Bool) throws(TLSConfigurationError) {
        switch store {
        case .pem(let source, let key):
            self.source = source
            isOrdered = true
            try Self.refuseJavaKeystore(source)
            try readCertificates(source)
            if certificates.isEmpty { break }
            if needsKey { self.key = try Self.readKey(key ?? source, keyPassword) }
        case .pkcs12(let source, let password):
            self.source = source
            isOrdered = false
            try Self.refuseJavaKeystore(source)
            try readPKCS12(source, password)
            if needsKey && self.key == nil { throw TLSConfigurationError(source, "it holds no private key") }
        case .jks(let source, let password):
            self.source = source
            isOrdered = true
            let store = try JavaKeystore(source, password: password)
            if needsKey { try decodeKey(store.privateKey(password: keyPassword ?? password)) }
            for bytes in needsKey ? store.chain : store.trusted { try decodeCertificate(bytes) }
        }
        if certificates.isEmpty { throw TLSConfigurationError(source, "it holds no certificate") }
    }

    deinit {
        for certificate in certificates { X509_free(certificate) }
        EVP_PKEY_free(key)
    }

    var certificatesAsPEM: String {
        certificates.map { one in CertificateText.written { PEM_write_bio_X509($0, one) } }.joined()
    }

    /// The first certificate and those that have issued it. A keystore may hold unrelated ones too.
    var ownChain: [OpaquePointer] {
        var chain = Array(certificates.prefix(1))
        var others = certificates.dropFirst()
        while let index = others.firstIndex(where: { X509_check_issued($0, chain.last) == X509_V_OK }) {
            chain.append(others.remove(at: index))
        }
        return chain
    }

    // MARK: Java's formats

    /// Refuses JCEKS, and JKS in a setting for PEM files.
    private static func refuseJavaKeystore(_ source: TLSSource) throws(TLSConfigurationError) {
        if source.bytes.starts(with: JavaKeystore.magic) {
            throw TLSConfigurationError(
                source, "it is a JKS store; name it in ssl.keystore.location or ssl.truststore.location")
        }
        guard source.bytes.starts(with: [0xCE, 0xCE, 0xCE, 0xCE]) else { return }
        let path = source.path ?? "STORE.jks"
        let target = (path.hasSuffix(".jks") ? String(path.dropLast(4)) : path) + ".p12"
        throw TLSConfigurationError(
            source,
            "it is a JCEKS store; convert it with: keytool -importkeystore -srckeystore \(path)"
                + " -destkeystore \(target) -deststoretype PKCS12")
    }

    private func decodeKey(_ bytes: [UInt8]) throws(TLSConfigurationError) {
        key = dmq_decode_private_key(bytes, bytes.count)
        let reason = TLSErrors.takeAll()?.text ?? ""
        if key == nil { throw TLSConfigurationError(source, "the private key cannot be read: \(reason)") }
    }

    private func decodeCertificate(_ bytes: [UInt8]) throws(TLSConfigurationError) {
        guard let certificate = dmq_decode_certificate(bytes, bytes.count) else {
            let reason = TLSErrors.takeAll()?.text ?? ""
            throw TLSConfigurationError(source, "a certificate cannot be read: \(reason)")
        }
        certificates.append(certificate)
    }

    // MARK: PEM

    private func readCertificates(_ source: TLSSource) throws(TLSConfigurationError) {
        try Self.withMemory(source) { (memory) throws(TLSConfigurationError) in
            while let certificate = dmq_read_certificate(memory) {
                certificates.append(certificate)
                if certificates.count > Self.certificateLimit {
                    throw TLSConfigurationError(source, "more than \(Self.certificateLimit) certificates")
                }
            }
            let error = TLSErrors.takeAll()
            // The end of the file, or a part that is no certificate.
            if let error, !error.isMissingStart {
                throw TLSConfigurationError(source, "a certificate cannot be read: \(error.text)")
            }
        }
    }

    private static func readKey(
        _ source: TLSSource, _ password: String?
    ) throws(TLSConfigurationError) -> OpaquePointer {
        try withMemory(source) { (memory) throws(TLSConfigurationError) in
            if let key = dmq_read_private_key(memory, password) { return key }
            let error = TLSErrors.takeAll()
            if error?.isPassword ?? false {
                throw TLSConfigurationError(
                    source,
                    password == nil
                        ? "the private key is encrypted; set ssl.key.password"
                        : "the private key cannot be decrypted: ssl.key.password is wrong")
            }
            // OpenSSL says "unsupported" where there is none.
            if !String(decoding: source.bytes, as: UTF8.self).contains("PRIVATE KEY-----") {
                throw TLSConfigurationError(source, "it holds no private key")
            }
            throw TLSConfigurationError(source, "the private key cannot be read: \(error?.text ?? "")")
        }
    }

    /// Runs `body` with an OpenSSL stream that reads the bytes of `source`.
    private static func withMemory<Value>(
        _ source: TLSSource, _ body: (OpaquePointer) throws(TLSConfigurationError) -> Value
    ) throws(TLSConfigurationError) -> Value {
        ERR_clear_error()
        let result: Result<Value, TLSConfigurationError> = source.bytes.withUnsafeBytes { bytes in
            guard let memory = BIO_new_mem_buf(bytes.baseAddress, Int32(clamping: bytes.count)) else {
                return .failure(TLSConfigurationError(source, "it is empty"))
            }
            defer { BIO_free(memory) }
            return Result { () throws(TLSConfigurationError) in try body(memory) }
        }
        return try result.get()
    }

    // MARK: PKCS#12

    private func readPKCS12(_ source: TLSSource, _ password: String) throws(TLSConfigurationError) {
        let parsed = try Self.withMemory(source) { (memory) throws(TLSConfigurationError) in
            d2i_PKCS12_bio(memory, nil)
        }
        guard let parsed else {
            _ = TLSErrors.takeAll()
            throw TLSConfigurationError(source, "it is no PKCS#12 store")
        }
        defer { PKCS12_free(parsed) }
        var own: OpaquePointer?
        var others: OpaquePointer?
        // A second attempt follows the decryption of RC2, after which there is none left for a third.
        while PKCS12_parse(parsed, password, &key, &own, &others) != 1 {
            let error = TLSErrors.takeAll()
            let isDecrypted = error?.isUnsupported == true && dmq_pkcs12_decrypt_rc2(parsed, password) == 1
            ERR_clear_error()
            if isDecrypted { continue }
            throw TLSConfigurationError(
                source,
                error?.isPassword ?? false
                    ? "its password is wrong"
                    : "it cannot be read: \(error?.text ?? "")"
                        + ((error?.isUnsupported ?? false)
                            ? "; it is encrypted in an old way, create it again with a current keytool" : ""))
        }
        if let own { certificates.append(own) }
        for index in 0..<dmq_x509_count(others) {
            guard let certificate = dmq_x509_at(others, index) else { continue }
            X509_up_ref(certificate)
            certificates.append(certificate)
        }
        dmq_x509_free_all(others)
    }
}

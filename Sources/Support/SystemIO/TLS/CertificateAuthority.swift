internal import Base
internal import COpenSSL

/// A CA for tests and first steps: issues certificates for nodes and clients, all with keys on the curve
/// P-256. Its key is a file without a password.
public final class CertificateAuthority {
    /// A certificate and its private key, both as PEM.
    public struct Issued: Sendable {
        public let certificate: String
        public let key: String
    }

    /// What a certificate is for.
    public enum Purpose: Sendable {
        /// A node, which is client of other nodes as well. Each host is a name or an address.
        case node(hosts: [String])
        case client
    }

    private let certificate: OpaquePointer
    private let key: OpaquePointer
    /// The certificate that others have to trust.
    public var pem: Issued { Self.pem(certificate, key) }

    /// Makes a new CA.
    public init(name: String, days: Int) throws(TLSConfigurationError) {
        guard let key = dmq_new_key() else { throw Self.failure("a key") }
        guard let certificate = X509_new() else {
            EVP_PKEY_free(key)
            throw Self.failure("a certificate")
        }
        self.key = key
        self.certificate = certificate
        try Self.fill(certificate, name: name, key: key, days: days)
        try Self.extend(certificate, issuer: certificate, NID_basic_constraints, "critical,CA:TRUE")
        try Self.extend(certificate, issuer: certificate, NID_key_usage, "critical,keyCertSign,cRLSign")
        try Self.extend(certificate, issuer: certificate, NID_subject_key_identifier, "hash")
        X509_set_issuer_name(certificate, X509_get_subject_name(certificate))
        try Self.sign(certificate, with: key)
    }

    /// Reads the files of a CA that was made before.
    public init(certificate: TLSSource, key: TLSSource) throws(TLSConfigurationError) {
        let credentials = try TLSCredentials(
            .pem(certificate, key: key), keyPassword: nil, needsKey: true)
        guard let own = credentials.certificates.first, let ownKey = credentials.key,
            X509_check_private_key(own, ownKey) == 1
        else {
            ERR_clear_error()
            throw TLSConfigurationError(key, "the private key does not belong to the CA's certificate")
        }
        X509_up_ref(own)
        EVP_PKEY_up_ref(ownKey)
        self.certificate = own
        self.key = ownKey
    }

    deinit {
        X509_free(certificate)
        EVP_PKEY_free(key)
    }

    /// Issues a certificate.
    /// - Parameters:
    ///   - name: the common name, which becomes the name of a principal.
    ///   - days: a negative number makes one that has expired.
    public func issue(_ name: String, _ purpose: Purpose, days: Int) throws(TLSConfigurationError) -> Issued {
        guard let ownKey = dmq_new_key() else { throw Self.failure("a key") }
        defer { EVP_PKEY_free(ownKey) }
        guard let issued = X509_new() else { throw Self.failure("a certificate") }
        defer { X509_free(issued) }
        try Self.fill(issued, name: name, key: ownKey, days: days)
        X509_set_issuer_name(issued, X509_get_subject_name(certificate))
        try Self.extend(issued, issuer: certificate, NID_basic_constraints, "critical,CA:FALSE")
        try Self.extend(issued, issuer: certificate, NID_key_usage, "critical,digitalSignature")
        try Self.extend(issued, issuer: certificate, NID_authority_key_identifier, "keyid")
        switch purpose {
        case .client: try Self.extend(issued, issuer: certificate, NID_ext_key_usage, "clientAuth")
        case .node(let hosts):
            try Self.extend(issued, issuer: certificate, NID_ext_key_usage, "serverAuth,clientAuth")
            var names: [String] = []
            for host in hosts {
                guard !host.isEmpty, host.utf8.allSatisfy({ $0 > 0x20 && $0 < 0x7F && $0 != 0x2C }) else {
                    throw TLSConfigurationError(
                        setting: "host", reason: "\(host) is no host name or address")
                }
                names.append((HostAddress(host) == nil ? "DNS:" : "IP:") + host)
            }
            try Self.extend(
                issued, issuer: certificate, NID_subject_alt_name, names.joined(separator: ","))
        }
        try Self.sign(issued, with: key)
        return Self.pem(issued, ownKey)
    }

    // MARK: OpenSSL

    private static let dayMultiplier = 86_400

    private static func fill(
        _ certificate: OpaquePointer, name: String, key: OpaquePointer, days: Int
    ) throws(TLSConfigurationError) {
        X509_set_version(certificate, Int(X509_VERSION_3))
        // Clients reject two certificates of one CA with the same number.
        ASN1_INTEGER_set_uint64(X509_get_serialNumber(certificate), SystemRandom.seed() >> 1)
        // Clocks differ; one that has expired began earlier still.
        let end = days * dayMultiplier
        X509_gmtime_adj(X509_getm_notBefore(certificate), min(-3_600, end - dayMultiplier))
        X509_gmtime_adj(X509_getm_notAfter(certificate), end)
        let subject = X509_get_subject_name(certificate)
        let isNamed = X509_NAME_add_entry_by_txt(
            subject, "CN", MBSTRING_FLAG, Array(name.utf8), Int32(clamping: name.utf8.count), -1, 0)
        guard isNamed == 1, X509_set_pubkey(certificate, key) == 1 else { throw failure("the name \(name)") }
    }

    private static func extend(
        _ certificate: OpaquePointer, issuer: OpaquePointer, _ kind: Int32, _ value: String
    ) throws(TLSConfigurationError) {
        if dmq_x509_extend(certificate, issuer, kind, value) != 1 { throw failure(value) }
    }

    private static func sign(
        _ certificate: OpaquePointer, with key: OpaquePointer
    ) throws(TLSConfigurationError) {
        if X509_sign(certificate, key, EVP_sha256()) == 0 { throw failure("a signature") }
    }

    private static func pem(_ certificate: OpaquePointer, _ key: OpaquePointer) -> Issued {
        Issued(
            certificate: CertificateText.written { PEM_write_bio_X509($0, certificate) },
            key: CertificateText.written { dmq_write_key($0, key) })
    }

    private static func failure(_ part: String) -> TLSConfigurationError {
        TLSConfigurationError(
            setting: "certificate", reason: "OpenSSL cannot make \(part): \(TLSErrors.takeAll()?.text ?? "")"
        )
    }
}

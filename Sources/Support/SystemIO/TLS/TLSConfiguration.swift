/// Bytes of a key, of certificates or of a keystore, with the setting that they come from.
public struct TLSSource: Sendable {
    /// For messages: `ssl.keystore.location`.
    public let setting: String
    /// The file; nil for text within the settings.
    public let path: String?
    public let bytes: [UInt8]

    public init(setting: String, path: String? = nil, bytes: [UInt8]) {
        self.setting = setting
        self.path = path
        self.bytes = bytes
    }
}

/// A keystore or truststore.
public enum TLSStore: Sendable {
    /// Certificates as PEM, in a keystore the node's own first, and the private key if it is not in a source
    /// of its own.
    case pem(TLSSource, key: TLSSource?)
    case pkcs12(TLSSource, password: String)
    /// The password is also that of the key, unless the key has its own.
    case jks(TLSSource, password: String)

    /// The certificates of a truststore as PEM, for libraries that read no other format.
    public func trustedPEM() throws(TLSConfigurationError) -> String {
        try TLSCredentials(self, keyPassword: nil, needsKey: false).certificatesAsPEM
    }
}

/// The versions of TLS that are served.
public enum TLSVersion: String, Sendable, CaseIterable, Comparable {
    case tls12 = "TLSv1.2"
    case tls13 = "TLSv1.3"

    public static func < (left: TLSVersion, right: TLSVersion) -> Bool { left == .tls12 && right == .tls13 }
}

/// How one side of TLS connections proves its identity and checks that of the other.
public struct TLSConfiguration: Sendable {
    /// What a server asks clients for.
    public enum ClientCertificates: Sendable, Equatable { case ignored, requested, required }

    /// The own certificate; a server must have one.
    public var keystore: TLSStore?
    /// Of the private key; nil if it is not encrypted.
    public var keyPassword: String?
    /// Trusted certificates; nil: those of the operating system.
    public var truststore: TLSStore?
    public var versions: ClosedRange<TLSVersion> = .tls12 ... .tls13
    /// Names of cipher suites, the standard's or OpenSSL's; empty: OpenSSL's choice.
    public var cipherSuites: [String] = []
    /// Of a server.
    public var clientCertificates = ClientCertificates.ignored
    /// Of a client: whether the server's certificate has to be valid, and for the name that was asked for.
    public var verifiesServer = true
    public var verifiesHostName = true

    public init() {}
}

/// Keys, certificates or options that cannot be used, with the setting to change.
public struct TLSConfigurationError: Error, Hashable, Sendable, CustomStringConvertible {
    public let setting: String
    public let reason: String

    public init(setting: String, reason: String) {
        self.setting = setting
        self.reason = reason
    }

    init(_ source: TLSSource, _ reason: String) {
        self.init(setting: source.setting, reason: (source.path.map { "\($0): " } ?? "") + reason)
    }

    public var description: String { "\(setting): \(reason)" }
}

internal import COpenSSL

/// Common failures of handshakes in words that say which side has to change what.
enum TLSExplanations {
    /// Nil for errors that are rare; OpenSSL has a text for them.
    static func words(for error: TLSErrors, isServer: Bool) -> String? {
        guard error.library == ERR_LIB_SSL else { return nil }
        let (peer, own) = isServer ? ("client", "node") : ("server", "client")
        switch error.reason {
        case SSL_R_TLSV1_ALERT_UNKNOWN_CA:
            return "the \(peer) does not trust the CA of this \(own)'s certificate"
        case SSL_R_SSLV3_ALERT_CERTIFICATE_UNKNOWN, SSL_R_SSLV3_ALERT_BAD_CERTIFICATE:
            return "the \(peer) does not accept this \(own)'s certificate"
        case SSL_R_SSLV3_ALERT_CERTIFICATE_EXPIRED:
            return "the \(peer) says that this \(own)'s certificate has expired"
        case SSL_R_TLSV13_ALERT_CERTIFICATE_REQUIRED: return "the \(peer) requires a client certificate"
        case SSL_R_PEER_DID_NOT_RETURN_A_CERTIFICATE: return "the client has no certificate"
        case SSL_R_UNSUPPORTED_PROTOCOL, SSL_R_TLSV1_ALERT_PROTOCOL_VERSION:
            return "the \(peer) has no version of TLS that this \(own) allows (ssl.enabled.protocols)"
        case SSL_R_NO_SHARED_CIPHER:
            return "client and server have no cipher suite in common (ssl.cipher.suites)"
        case SSL_R_WRONG_VERSION_NUMBER, SSL_R_PACKET_LENGTH_TOO_LONG, SSL_R_HTTP_REQUEST:
            return "the \(peer) does not speak TLS"
        default: return nil
        }
    }
}

internal import SystemIO
internal import WebClient

extension WebRequest {
    /// Trusts the authorities in a PEM, JKS or PKCS#12 file, if there is one. Reads it: not for lanes.
    mutating func useTruststore(_ path: String?, password: String?) throws(TokenError) {
        authorities = path
        let (location, secret) = ("ssl.truststore.location", "ssl.truststore.password")
        let values = [
            location: TLSProperties.Value(name: location, text: path ?? ""),
            secret: TLSProperties.Value(name: secret, text: password ?? ""),
        ]
        // libcurl reports a file that it cannot read, and does not need it for plain HTTP.
        guard let store = try? TLSProperties(values).truststore() else { return }
        // Older versions of libcurl take certificates only from files.
        if case .pem = store { return }
        do throws(TLSConfigurationError) {
            authoritiesPEM = try TLSProperties.opened(store)?.trustedPEM()
        } catch {
            throw TokenError("\(error)")
        }
    }
}

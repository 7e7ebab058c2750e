public import SystemIO

extension TLSConfiguration {
    /// Makes the context of one side, and names the remedy for a certificate that Java still accepts.
    public func context(isServer: Bool) throws(TLSConfigurationError) -> TLSContext {
        do throws(TLSConfigurationError) {
            return try isServer ? .server(self) : .client(self)
        } catch {
            guard ["md too weak", "key too small"].contains(where: { error.reason.hasSuffix($0) }) else {
                throw error
            }
            throw TLSConfigurationError(
                setting: error.setting,
                reason: error.reason + "; issue it and those of its CAs again, signed with SHA-256 and with "
                    + "RSA keys of at least 2048 bits, or use dmq tls make-test-certificates for tests")
        }
    }
}

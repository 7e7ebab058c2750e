/// Why Kerberos has failed.
public struct KerberosError: Error, Hashable, Sendable, CustomStringConvertible {
    /// What has to be put right.
    public enum Cause: Hashable, Sendable {
        /// The clocks of two machines are too far apart.
        case clock
        /// A ticket or a principal begins in the future, which a clock may also cause.
        case notYetValid
        case expired
        case replay
        /// A keytab and the KDC have different keys or key versions.
        case key
        /// The KDC does not know the client, or has locked it.
        case client
        /// The KDC does not know the service, or a ticket is for another one.
        case service
        case realm
        /// A ticket has a cipher that krb5.conf does not allow.
        case cipher
        case unreachableKDC
        /// The operating system has failed, as with a file that is missing or a full disk.
        case system
        /// krb5.conf cannot be read or lacks the default realm, as while it is being rewritten.
        case configuration
        case other
    }

    public let cause: Cause
    public let description: String

    public init(_ cause: Cause, _ description: String) {
        self.cause = cause
        self.description = description
    }

    /// - Parameter text: the library's own message, to which the remedy is added.
    init(code: Int32, _ text: String) {
        let cause = Self.cause(of: code)
        self.init(cause, text + (Self.remedy(for: cause).map { "; \($0)" } ?? ""))
    }

    /// The same error behind what was tried.
    public func during(_ attempt: String) -> KerberosError {
        KerberosError(cause, "\(attempt): \(description)")
    }

    /// The library's codes count from here. The first 128 are the errors of RFC 4120, section 7.5.9.
    private static let firstCode: Int32 = -1_765_328_384
    /// The errors of the library's reader of krb5.conf.
    private static let profileCodes: Range<Int32> = -1_429_577_728 ..< -1_429_577_472
    /// KRB5_KT_END.
    static let endOfKeytab = firstCode + 182

    private static func cause(of code: Int32) -> Cause {
        if (1..<4096).contains(code) { return .system }
        if profileCodes.contains(code) { return .configuration }
        switch code &- firstCode {
        // KRB_AP_ERR_SKEW, KRB5_KDCREP_SKEW, KDC_ERR_NEVER_VALID
        case 37, 148, 11: return .clock
        // KRB_AP_ERR_TKT_NYV, KDC_ERR_CLIENT_NOTYET
        case 33, 21: return .notYetValid
        // KRB_AP_ERR_TKT_EXPIRED
        case 32: return .expired
        // KRB_AP_ERR_REPEAT
        case 34: return .replay
        // KDC_ERR_ETYPE_NOSUPP, KDC_ERR_PREAUTH_FAILED, KRB_AP_ERR_BAD_INTEGRITY, KRB_AP_ERR_BADKEYVER,
        // KRB_AP_ERR_NOKEY, KRB5_KT_NOTFOUND, KRB5_PREAUTH_FAILED
        case 14, 24, 31, 44, 45, 181, 210: return .key
        // KDC_ERR_NAME_EXP, KDC_ERR_C_PRINCIPAL_UNKNOWN, KDC_ERR_CLIENT_REVOKED, KDC_ERR_KEY_EXPIRED
        case 1, 6, 18, 23: return .client
        // KDC_ERR_S_PRINCIPAL_UNKNOWN, KRB_AP_ERR_NOT_US
        case 7, 35: return .service
        // KRB5KRB_AP_ERR_ILL_CR_TKT, KDC_ERR_WRONG_REALM, KRB5_KDCREP_MODIFIED, KRB5_REALM_UNKNOWN
        case 43, 68, 147, 154: return .realm
        // KRB5_CONFIG_CANTOPEN, KRB5_CONFIG_BADFORMAT, KRB5_CONFIG_NODEFREALM
        case 135, 136, 224: return .configuration
        // KDC_ERR_SVC_UNAVAILABLE, KRB5_KDC_UNREACH, KRB5_REALM_CANT_RESOLVE
        case 29, 156, 220: return .unreachableKDC
        default: return .other
        }
    }

    private static func remedy(for cause: Cause) -> String? {
        switch cause {
        case .clock, .notYetValid: "synchronize the clocks of the clients, the nodes and the KDC"
        case .key: "compare the key versions that klist -k and kvno show, and export the keytab again"
        case .service: "clients ask for the principal SERVICE/HOST, with the host in advertised.listeners"
        case .realm: "check the realm, with its capitals, in the principal and in krb5.conf"
        case .configuration: "check krb5.conf, its default_realm and the files that it includes"
        case .expired, .replay, .cipher, .client, .unreachableKDC, .system, .other: nil
        }
    }
}

internal import CKerberos

/// One side of a GSS-API security context with the mechanism Kerberos 5 (RFC 2743, RFC 4121). Making one
/// reads files, so it is not for lanes; `wrap` and `unwrap` only compute.
public final class SecurityContext: @unchecked Sendable {
    // @unchecked: the steps of a login follow each other, so that one thread at a time uses it.
    private var handle: dmq_gss_context?
    /// The acceptor's principal, for an initiator.
    private let server: String

    /// What an acceptor has learned from the initiator's first token.
    public struct Acceptance: Sendable {
        public let context: SecurityContext
        public let client: String
        /// `default_realm` of krb5.conf; nil if it has none.
        public let defaultRealm: String?
        /// Empty unless the client has asked for mutual authentication.
        public let answer: [UInt8]
    }

    /// A replay cache for nodes that cannot write the library's file, as with a read-only or full /var/tmp.
    private static let replayCacheInMemory: String? = {
        let closeOnExec: UInt32 = 1
        let descriptor = library.memfd_create("dmq-replay-cache", closeOnExec)
        return descriptor < 0 ? nil : "file2:/proc/self/fd/\(descriptor)"
    }()

    private init(server: String = "") { self.server = server }

    deinit {
        var minor: UInt32 = 0
        if handle != nil { _ = library.gss_delete_sec_context(&minor, &handle, nil) }
    }

    // MARK: The initiator

    /// - Returns: the context, and its first token.
    public static func initiate(with ticket: Ticket) throws(KerberosError) -> (SecurityContext, [UInt8]) {
        let context = SecurityContext(server: ticket.server)
        var (credential, minor): (dmq_gss_credential?, UInt32) = (nil, 0)
        defer { withExtendedLifetime(ticket) { _ = library.gss_release_cred(&minor, &credential) } }
        // With the user's default keytab, the library would ask the KDC itself shortly before a ticket ends.
        try call {
            dmq_gss_acquire(
                &$0, Int32(DMQ_GSS_C_INITIATE), "ccache", ticket.cacheName, "client_keytab",
                "MEMORY:dmq-empty", &credential)
        }
        let token = try exchange([], expecting: UInt32(DMQ_GSS_S_CONTINUE_NEEDED)) {
            dmq_gss_initiate(&$0, credential, &context.handle, context.server, &$1, &$2)
        }
        return (context, token)
    }

    /// Checks the acceptor's answer, which proves that it has the service's key.
    public func verify(_ answer: [UInt8]) throws(KerberosError) {
        _ = try Self.exchange(answer) { dmq_gss_initiate(&$0, nil, &handle, server, &$1, &$2) }
    }

    // MARK: The acceptor

    /// Checks an initiator's first token. No KDC is asked.
    /// - Throws: an error with the cause `system` if the keytab cannot be used.
    public static func accept(_ token: [UInt8], with keytab: Keytab) throws(KerberosError) -> Acceptance {
        try LibraryContext.using { context throws(KerberosError) in
            let keys: String
            do throws(KerberosError) {
                keys = try keytab.load(context).name
            } catch {
                throw KerberosError(.system, error.description)
            }
            let realm = context.defaultRealm
            let accepted: Acceptance
            do throws(KerberosError) {
                accepted = try accept(token, keys: keys, replayCache: nil, defaultRealm: realm)
            } catch {
                guard error.cause == .system, let replayCacheInMemory else { throw error }
                accepted = try accept(
                    token, keys: keys, replayCache: replayCacheInMemory, defaultRealm: realm)
            }
            // MIT's library accepts RC4 and triple DES by default. Java needs allow_weak_crypto for them.
            guard InitialToken.hasStrongCiphers(token) || context.allowsWeakCiphers else {
                // A krb5.conf without a default realm may be an empty one that is being rewritten.
                throw KerberosError(
                    realm == nil ? .configuration : .cipher,
                    "the ticket of \(accepted.client) has a weak cipher such as RC4; give the principals "
                        + "keys for AES, or set allow_weak_crypto = true in krb5.conf")
            }
            return accepted
        }
    }

    /// `default_realm` of krb5.conf; nil if it has none. Reads files.
    public static func defaultRealm() throws(KerberosError) -> String? {
        try LibraryContext.using { context throws(KerberosError) in context.defaultRealm }
    }

    private static func accept(
        _ token: [UInt8], keys: String, replayCache: String?, defaultRealm: String?
    ) throws(KerberosError) -> Acceptance {
        let context = SecurityContext()
        var (credential, name): (dmq_gss_credential?, dmq_gss_name?) = (nil, nil)
        var (flags, minor): (UInt32, UInt32) = (0, 0)
        defer {
            _ = library.gss_release_name(&minor, &name)
            _ = library.gss_release_cred(&minor, &credential)
        }
        try call {
            dmq_gss_acquire(&$0, Int32(DMQ_GSS_C_ACCEPT), "keytab", keys, "rcache", replayCache, &credential)
        }
        let answer = try exchange(token) {
            library.gss_accept_sec_context(
                &$0, &context.handle, credential, &$1, nil, &name, nil, &$2, &flags, nil, nil)
        }
        let bytes = try exchange([]) { library.gss_display_name(&$0, name, &$2, nil) }
        guard let client = String(validating: bytes, as: UTF8.self) else {
            throw KerberosError(.client, "the name of the client's principal is not UTF-8")
        }
        // The flag comes from the client, which need not set it for an anonymous ticket (RFC 8062).
        if flags & UInt32(DMQ_GSS_C_ANON_FLAG) != 0 || client.hasPrefix("WELLKNOWN/ANONYMOUS@") {
            throw KerberosError(.client, "the ticket is anonymous")
        }
        return Acceptance(context: context, client: client, defaultRealm: defaultRealm, answer: answer)
    }

    // MARK: Both sides

    /// Protects a message against changes, without encrypting it.
    public func wrap(_ message: [UInt8]) throws(KerberosError) -> [UInt8] {
        try Self.exchange(message) { library.gss_wrap(&$0, handle, 0, 0, &$1, nil, &$2) }
    }

    /// The message in a token of the other side's `wrap`, if it is unchanged.
    public func unwrap(_ token: [UInt8]) throws(KerberosError) -> [UInt8] {
        try Self.exchange(token) { library.gss_unwrap(&$0, handle, &$1, &$2, nil, nil) }
    }

    /// Calls a function that takes one buffer and allocates another.
    private static func exchange(
        _ bytes: [UInt8], expecting status: UInt32 = 0,
        _ function: (_ minor: inout UInt32, _ input: inout dmq_gss_buffer, _ output: inout dmq_gss_buffer) ->
            UInt32
    ) throws(KerberosError) -> [UInt8] {
        var (output, ignored) = (dmq_gss_buffer(), UInt32(0))
        defer { _ = library.gss_release_buffer(&ignored, &output) }
        try call(expecting: status) { minor in
            bytes.withUnsafeBytes { bytes in
                var input = dmq_gss_buffer(length: bytes.count, bytes: bytes.baseAddress)
                return function(&minor, &input, &output)
            }
        }
        return [UInt8](UnsafeRawBufferPointer(start: output.bytes, count: output.length))
    }

    private static func call(
        expecting status: UInt32 = 0, _ function: (_ minor: inout UInt32) -> UInt32
    ) throws(KerberosError) {
        var minor: UInt32 = 0
        let major = function(&minor)
        if major == status { return }
        // The library numbers the minor statuses that say nothing from 100,001.
        let hasDetail = minor != 0 && !(100_000..<110_000).contains(minor)
        var (text, position, ignored) = (dmq_gss_buffer(), UInt32(0), UInt32(0))
        defer { _ = library.gss_release_buffer(&ignored, &text) }
        _ = library.gss_display_status(
            &ignored, hasDetail ? minor : major, Int32(hasDetail ? DMQ_GSS_C_MECH_CODE : DMQ_GSS_C_GSS_CODE),
            nil,
            &position, &text)
        throw KerberosError(
            code: hasDetail ? Int32(bitPattern: minor) : 0,
            String(decoding: UnsafeRawBufferPointer(start: text.bytes, count: text.length), as: UTF8.self))
    }
}

internal import Base
internal import CKerberos

/// The functions of the library, once a `LibraryContext` has loaded it.
var library: dmq_kerberos { dmq_kerberos().pointee }

/// A `krb5_context` for one operation on one thread, with the principals and the handles that belong to it.
/// Each new one sees changes of krb5.conf.
final class LibraryContext {
    let handle: dmq_krb5_context
    /// What ends with the context, in the order of its creation.
    private var cleanUps: [(dmq_krb5_context) -> Void] = []

    private static let isLoaded = dmq_kerberos_begin() != 0
    private static let nameCount = Locked<UInt64>(0)

    init() throws(KerberosError) {
        guard Self.isLoaded else {
            throw KerberosError(
                .other, "MIT's Kerberos library is missing; install the package libgssapi-krb5-2")
        }
        var made: dmq_krb5_context?
        let code = library.krb5_init_context(&made)
        guard code == 0, let made else {
            throw KerberosError(.configuration, "krb5.conf cannot be read: \(Self.error(code, nil))")
        }
        handle = made
    }

    deinit {
        for cleanUp in cleanUps.reversed() { cleanUp(handle) }
        library.krb5_free_context(handle)
    }

    /// `default_realm` of krb5.conf; nil if it has none.
    var defaultRealm: String? { try? text { library.krb5_get_default_realm($0, &$1) } }

    /// `allow_weak_crypto` of krb5.conf.
    var allowsWeakCiphers: Bool {
        var (profile, value): (dmq_krb5_profile?, Int32) = (nil, 0)
        guard library.krb5_get_profile(handle, &profile) == 0 else { return false }
        defer { library.profile_release(profile) }
        return library.profile_get_boolean(profile, "libdefaults", "allow_weak_crypto", nil, 0, &value) == 0
            && value != 0
    }

    /// A name for a keytab or a ticket cache in the memory of this process.
    static func newMemoryName() -> String {
        nameCount.withLock { count in
            count += 1
            return "MEMORY:dmq-\(count)"
        }
    }

    /// Calls the library, and throws if its result is not 0.
    func call(_ function: (dmq_krb5_context) -> Int32) throws(KerberosError) {
        let code = function(handle)
        if code != 0 { throw Self.error(code, handle) }
    }

    private static func error(_ code: Int32, _ handle: dmq_krb5_context?) -> KerberosError {
        let text = library.krb5_get_error_message(handle, code)
        defer { library.krb5_free_error_message(handle, text) }
        return KerberosError(code: code, text.map { String(cString: $0) } ?? "error \(code)")
    }

    /// Returns the object that a function makes, which lives as long as the context.
    func make<Object>(
        _ function: (dmq_krb5_context, inout Object?) -> Int32,
        release: @escaping (dmq_krb5_context, Object) -> Void
    ) throws(KerberosError) -> Object {
        var made: Object?
        try call { function($0, &made) }
        guard let made else { invariantFailed("the Kerberos library has succeeded without a result") }
        cleanUps.append { release($0, made) }
        return made
    }

    /// Returns the text that a function allocates.
    func text(
        _ function: (dmq_krb5_context, inout UnsafeMutablePointer<CChar>?) -> Int32
    ) throws(KerberosError) -> String {
        String(cString: try make(function) { library.krb5_free_string($0, $1) })
    }

    func principal(
        _ function: (dmq_krb5_context, inout dmq_krb5_principal?) -> Int32
    ) throws(KerberosError) -> dmq_krb5_principal {
        try make(function) { library.krb5_free_principal($0, $1) }
    }

    /// A name without a realm is in the default realm.
    func principal(named name: String?) throws(KerberosError) -> dmq_krb5_principal? {
        guard let name else { return nil }
        do {
            return try principal { library.krb5_parse_name($0, name, &$1) }
        } catch {
            throw error.during("the principal \(name) cannot be used")
        }
    }

    func name(of principal: dmq_krb5_principal?) throws(KerberosError) -> String {
        try text { library.krb5_unparse_name($0, principal, &$1) }
    }

    func keytab(named name: String) throws(KerberosError) -> dmq_krb5_keytab {
        try make({ library.krb5_kt_resolve($0, name, &$1) }, release: { _ = library.krb5_kt_close($0, $1) })
    }

    func cache(
        _ function: (dmq_krb5_context, inout dmq_krb5_cache?) -> Int32
    ) throws(KerberosError) -> dmq_krb5_cache {
        try make(function) { _ = library.krb5_cc_close($0, $1) }
    }

    func cache(named name: String) throws(KerberosError) -> dmq_krb5_cache {
        try cache { library.krb5_cc_resolve($0, name, &$1) }
    }

    /// Returns the ticket that a function fills in.
    func ticket(
        _ function: (dmq_krb5_context, inout dmq_krb5_ticket) -> Int32
    ) throws(KerberosError) -> dmq_krb5_ticket {
        var ticket = dmq_krb5_ticket()
        try call { function($0, &ticket) }
        cleanUps.append { library.krb5_free_cred_contents($0, &ticket) }
        return ticket
    }

    /// Runs `body` with a new context, and keeps that until the end.
    static func using<Value>(
        _ body: (LibraryContext) throws(KerberosError) -> Value
    ) throws(KerberosError) -> Value {
        let context = try LibraryContext()
        defer { withExtendedLifetime(context) {} }
        return try body(context)
    }
}

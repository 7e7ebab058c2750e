public import KerberosLibrary

/// Checks the tickets of a listener's clients. It reads the keytab for each of them, and never asks the KDC.
public final class KerberosAcceptor: Sendable {
    public let keytab: Keytab
    private let rules: KerberosNameRules

    /// Bounds the memory of waiting logins. It is also the most that Windows allows for a ticket.
    public static let maximumTokenByteCount = 64 << 10

    /// Reads no file yet.
    public init(_ options: KerberosOptions, _ rules: KerberosNameRules) throws(KerberosError) {
        keytab = try options.serviceKeys()
        self.rules = rules
    }

    /// Throws if no client can log in, because of the keytab or of krb5.conf. Reads files: not for lanes.
    public func check() throws(KerberosError) {
        try keytab.check()
        if rules.hasOnlyDefault, try SecurityContext.defaultRealm() == nil {
            throw KerberosError(.configuration, "krb5.conf has no default_realm, so no principal gets a name")
        }
    }

    /// Checks a client's first token. Reads and writes files: not for lanes.
    /// - Returns: the server's side of the login, which expects that token once more, and answers it.
    public func server(for token: [UInt8]) -> KerberosServer {
        let accepted: SecurityContext.Acceptance
        do throws(KerberosError) {
            accepted = try SecurityContext.accept(token, with: keytab)
        } catch {
            return KerberosServer(.failed(Self.failure(error)))
        }
        do throws(KerberosNameRules.Failure) {
            let user = try rules.user(for: accepted.client, defaultRealm: accepted.defaultRealm)
            return KerberosServer(.checked(accepted.context, user, answer: accepted.answer))
        } catch {
            let reason = "sasl.kerberos.principal.to.local.rules: \(error)"
            // The default realm is missing while a tool rewrites krb5.conf.
            let isTemporary = accepted.defaultRealm == nil && rules.hasDefault
            return KerberosServer(
                .failed(
                    SaslFailure(temporary: isTemporary, reason, message: "Authentication failed: \(reason)")))
        }
    }

    /// The client learns the kind of the cause, as it would from a KRB-ERROR, but nothing about the keytab.
    private static func failure(_ error: KerberosError) -> SaslFailure {
        let cause: String? =
            switch error.cause {
            case .clock: "the clocks of the client and the node are too far apart"
            case .notYetValid: "the ticket is not valid yet; compare the clocks of the KDC and the node"
            case .expired: "the ticket has expired"
            case .replay: "the request is a replay"
            case .key: "the node's keytab lacks the ticket's key or key version; get a new ticket or keytab"
            case .service: "the ticket is for a principal or a realm other than the node's"
            case .realm: "the ticket has come through a realm that the node does not trust"
            case .system: "the node cannot use its keytab; see its log"
            case .configuration: "the node cannot use its krb5.conf; see its log"
            case .cipher: "the ticket has a weak cipher such as RC4; the principals need keys for AES"
            case .client, .unreachableKDC, .other: nil
            }
        // As in Kafka, clients try again after a replay, which may be a false alarm, and an early ticket.
        return SaslFailure(
            temporary: [.replay, .notYetValid, .system, .configuration].contains(error.cause),
            error.description,
            message: cause.map { "Authentication failed: \($0)" })
    }
}

/// GSSAPI (RFC 4752), the server's side.
///
/// | state | the client's token | the server's token |
/// | --- | --- | --- |
/// | checked | the ticket | the proof of the service's key if the client asks for it, else the offer |
/// | has proved | empty | the offer of no security layer |
/// | has offered | the choice, and an authorization ID | empty |
///
/// The authorization ID is ignored, as in Kafka: librdkafka sends the text of a setting there.
public struct KerberosServer: SaslServer {
    fileprivate enum State: Sendable {
        case failed(SaslFailure)
        case checked(SecurityContext, Principal, answer: [UInt8])
        case hasProved(SecurityContext, Principal)
        case hasOffered(SecurityContext, Principal)
    }

    private var state: State

    /// Stands in until `KerberosAcceptor` has checked the ticket, and puts the client off if it never does.
    public static let unchecked = KerberosServer(
        .failed(
            SaslFailure(
                temporary: true, "too many logins wait, or the client has not waited for an answer",
                message: "the node is busy with other logins")))

    fileprivate init(_ state: State) { self.state = state }

    public mutating func respond(to token: [UInt8]) throws(SaslFailure) -> SaslStep {
        switch state {
        case .failed(let failure): throw failure
        case .checked(let context, let user, let answer) where !answer.isEmpty:
            state = .hasProved(context, user)
            return .challenge(answer)
        case .checked(let context, let user, _), .hasProved(let context, let user):
            state = .hasOffered(context, user)
            do { return .challenge(try context.wrap(SecurityLayers.none)) } catch {
                throw SaslFailure("\(error)")
            }
        case .hasOffered(let context, let user):
            state = .failed(SaslFailure("a message came after the last one"))
            let choice: [UInt8]
            do { choice = try context.unwrap(token) } catch { throw SaslFailure("\(error)") }
            guard SecurityLayers.includesNone(choice) else {
                throw SaslFailure("user \(user.name) demands a security layer of SASL")
            }
            return .success([], user)
        }
    }
}

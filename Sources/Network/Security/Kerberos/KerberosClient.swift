internal import KerberosLibrary

/// GSSAPI (RFC 4752), the client's side.
///
/// | state | the server's token | the client's token |
/// | --- | --- | --- |
/// | begins | none | the ticket |
/// | waits for the proof | proves that the server has the service's key | empty |
/// | waits for the offer | security layers | no layer |
/// | has chosen | empty | none |
public struct KerberosClient: SaslClient {
    private enum State: Sendable {
        case begins
        case proof(SecurityContext)
        case offer(SecurityContext)
        case hasChosen
    }

    private let login: KerberosLogin
    private let host: String
    private var state = State.begins
    private var used: (ticket: Ticket, isOld: Bool)?

    init(_ login: KerberosLogin, host: String) {
        self.login = login
        self.host = host
    }

    public mutating func respond(to token: [UInt8]?) throws(SaslFailure) -> [UInt8]? {
        do throws(KerberosError) {
            switch state {
            case .begins:
                let found = try login.tickets.ticket(for: host)
                used = found
                let (context, first) = try SecurityContext.initiate(with: found.ticket)
                state = .proof(context)
                return first
            case .proof(let context):
                try context.verify(token ?? [])
                state = .offer(context)
                return []
            case .offer(let context):
                guard SecurityLayers.includesNone(try context.unwrap(token ?? [])) else {
                    throw KerberosError(.other, "the server demands a security layer of SASL")
                }
                state = .hasChosen
                return try context.wrap(SecurityLayers.none)
            case .hasChosen: return nil
            }
        } catch {
            // A ticket may end between its choice and its use.
            let hasEnded = error.cause == .expired && discardTicket()
            let isTemporary = [.unreachableKDC, .configuration].contains(error.cause) || hasEnded
            throw SaslFailure(temporary: isTemporary, error.description)
        }
    }

    /// The server has refused the login, so the next one gets a new ticket.
    /// - Returns: whether that may help: this login's ticket may be older than the server's key.
    public func discardTicket() -> Bool {
        guard let used else { return false }
        login.tickets.discard(used.ticket, of: host)
        return used.isOld
    }
}

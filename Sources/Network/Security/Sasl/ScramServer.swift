internal import TextFormats

/// SCRAM-SHA-256 and SCRAM-SHA-512, the server's side.
///
/// | state | token | next |
/// | --- | --- | --- |
/// | waits for the first message | client first | waits for the final one |
/// | waits for the final message | client final | ended |
/// | ended | any | fails |
///
/// An unknown user gets a challenge as well, and fails with the final message like a wrong password: from
/// outside the two look the same.
public struct ScramServer: SaslServer {
    private enum State: Sendable {
        case first
        case final(ScramExchange)
        case ended
    }

    /// The credential of a user.
    public enum Lookup: Sendable {
        case found(ScramCredential)
        /// A credential that no password fits.
        case decoy(ScramCredential)

        var credential: ScramCredential {
            switch self {
            case .found(let credential), .decoy(let credential): credential
            }
        }
    }

    /// A delegation token, whose ID is used as a user name (KIP-48).
    public struct TokenLogin: Sendable {
        /// The principal that earlier releases gave the owner's certificate; nil unless that differs.
        public let formerOwner: Principal?
        public let credential: ScramCredential
        public let owner: Principal
        /// How long the token is valid.
        public let milliseconds: Int64

        public init(
            formerOwner: Principal? = nil, credential: ScramCredential, owner: Principal, milliseconds: Int64
        ) {
            self.formerOwner = formerOwner
            self.credential = credential
            self.owner = owner
            self.milliseconds = milliseconds
        }
    }

    /// The part of the cluster's metadata on which a login rests.
    public enum Basis: Sendable {
        case user(String)
        case delegationToken(id: String)
    }

    /// Nil until the client has named a known user or token.
    public private(set) var basis: Basis?
    private let mechanism: ScramMechanism
    private let lookUp: @Sendable (String) -> Lookup
    private let lookUpToken: @Sendable (String) -> TokenLogin?
    public private(set) var usesDelegationToken = false
    /// See `TokenLogin.formerOwner`.
    public private(set) var formerTokenOwner: Principal?
    private let nonce: String
    private var state = State.first

    /// - Parameters:
    ///   - nonce: the server's; nil: a random one.
    ///   - lookUpToken: finds a delegation token by its ID; nil for an unknown one.
    ///   - lookUp: finds the credential of a user.
    public init(
        _ mechanism: ScramMechanism, nonce: String? = nil,
        lookUpToken: @escaping @Sendable (String) -> TokenLogin? = { _ in nil },
        lookUp: @escaping @Sendable (String) -> Lookup
    ) {
        self.mechanism = mechanism
        self.lookUp = lookUp
        self.lookUpToken = lookUpToken
        self.nonce = nonce ?? ScramNonce.make()
    }

    public mutating func respond(to token: [UInt8]) throws(SaslFailure) -> SaslStep {
        let current = state
        state = .ended
        do throws(ScramMessageError) {
            switch current {
            case .first:
                let exchange = try begin(ScramClientFirst(parsing: token))
                state = .final(exchange)
                return .challenge(Array(exchange.serverFirst.text.utf8))
            case .final(let exchange): return try finish(exchange, ScramClientFinal(parsing: token))
            case .ended: throw ScramMessageError("a message came after the last one")
            }
        } catch {
            throw SaslFailure(error.reason)
        }
    }

    /// The ID of the delegation token with which a client begins to log in; nil for users, and for other
    /// messages.
    public static func delegationTokenID(in token: [UInt8]) -> String? {
        guard let message = try? ScramClientFirst(parsing: token), message.usesDelegationToken else {
            return nil
        }
        return message.user
    }

    private mutating func begin(_ message: ScramClientFirst) throws(ScramMessageError) -> ScramExchange {
        if let other = message.authorizationID, other != message.user {
            throw ScramMessageError("the client asks to act as another user")
        }
        if message.usesDelegationToken {
            guard let token = lookUpToken(message.user) else {
                throw ScramMessageError("there is no such delegation token, or it has expired")
            }
            usesDelegationToken = true
            basis = .delegationToken(id: message.user)
            formerTokenOwner = token.formerOwner
            return exchange(message, token.credential, isKnown: true, token)
        }
        let found = lookUp(message.user)
        var isKnown = false
        if case .found = found {
            isKnown = true
            basis = .user(message.user)
        }
        return exchange(message, found.credential, isKnown: isKnown, nil)
    }

    private func exchange(
        _ message: ScramClientFirst, _ credential: ScramCredential, isKnown: Bool, _ token: TokenLogin?
    ) -> ScramExchange {
        ScramExchange(
            clientFirst: message,
            serverFirst: ScramServerFirst(
                nonce: message.nonce + nonce, salt: credential.salt, iterations: credential.iterations),
            credential: credential, isKnown: isKnown, token: token)
    }

    private func finish(
        _ exchange: ScramExchange, _ message: ScramClientFinal
    ) throws(ScramMessageError) -> SaslStep {
        // Old releases of librdkafka repeat their own nonce before the common one, which Kafka accepts.
        guard message.channelBinding == Array(exchange.clientFirst.header.utf8),
            message.nonce.hasSuffix(exchange.serverFirst.nonce)
        else { throw ScramMessageError("the final message belongs to another login") }
        let hash = mechanism.hash
        let signed = ScramSignature.message(
            exchange.clientFirst.bare, exchange.serverFirst.text, message.withoutProof)
        let credential = exchange.credential
        let signature = hash.authenticationCode(signed, key: credential.storedKey)
        let storedKey = hash.digest(ScramSignature.exclusiveOr(message.proof, signature))
        let isProved =
            message.proof.count == hash.byteCount && ConstantTime.equals(storedKey, credential.storedKey)
        guard isProved, exchange.isKnown else {
            // A name that no user has may be a password that was typed in the wrong place.
            throw ScramMessageError(
                exchange.isKnown
                    ? "wrong password of user \(exchange.clientFirst.user)" : "there is no such user")
        }
        let answer = "v=" + Base64.text(hash.authenticationCode(signed, key: credential.serverKey))
        return .success(
            Array(answer.utf8), exchange.token?.owner ?? Principal(name: exchange.clientFirst.user),
            milliseconds: exchange.token?.milliseconds)
    }
}

/// What the server remembers between the two messages of a client.
private struct ScramExchange: Sendable {
    let clientFirst: ScramClientFirst
    let serverFirst: ScramServerFirst
    let credential: ScramCredential
    let isKnown: Bool
    let token: ScramServer.TokenLogin?
}

internal import TextFormats

/// The client's side of a SASL mechanism: makes the tokens of one login.
public protocol SaslClient: Sendable {
    /// Takes the server's last token and makes the next one. May take milliseconds: not for lanes.
    ///
    /// - Parameter token: nil at the beginning.
    /// - Returns: nil when both sides are satisfied.
    mutating func respond(to token: [UInt8]?) throws(SaslFailure) -> [UInt8]?
}

/// PLAIN, the client's side.
struct PlainClient: SaslClient {
    let user: String
    let password: String

    func respond(to token: [UInt8]?) throws(SaslFailure) -> [UInt8]? {
        token == nil ? PlainMessage(user: user, password: password).bytes : nil
    }
}

/// OAUTHBEARER, the client's side.
struct BearerClient: SaslClient {
    let tokens: TokenSource

    func respond(to token: [UInt8]?) throws(SaslFailure) -> [UInt8]? {
        // What comes after a token is the reason for its refusal, which the server confirms when it is asked.
        if let token { return token.isEmpty ? nil : BearerMessage.dismissal }
        do throws(TokenError) {
            return BearerMessage(token: try tokens.token()).bytes
        } catch {
            throw SaslFailure("there is no token: \(error)")
        }
    }
}

/// SCRAM, the client's side.
///
/// | state | the server's token | next |
/// | --- | --- | --- |
/// | begins | none | waits for the challenge |
/// | waits for the challenge | server first | waits for the signature |
/// | waits for the signature | server final | ended |
struct ScramClient: SaslClient {
    private enum State: Sendable {
        case begins
        case challenge(ScramClientFirst)
        case signature([UInt8])
        case ended
    }

    /// A server could keep a client busy with a large number. Kafka allows 16,384.
    static let maximumIterations = 1_000_000

    private let mechanism: ScramMechanism
    private let user: String
    private let usesDelegationToken: Bool
    private let nonce: String
    private let keys: @Sendable (_ salt: [UInt8], _ iterations: Int) -> ScramKeys
    private var state = State.begins

    /// - Parameters:
    ///   - nonce: the client's; nil: a random one.
    ///   - keys: derives the keys from the password, or remembers them.
    init(
        _ mechanism: ScramMechanism, user: String, usesDelegationToken: Bool = false, nonce: String? = nil,
        keys: @escaping @Sendable (_ salt: [UInt8], _ iterations: Int) -> ScramKeys
    ) {
        self.mechanism = mechanism
        self.user = user
        self.usesDelegationToken = usesDelegationToken
        self.nonce = nonce ?? ScramNonce.make()
        self.keys = keys
    }

    mutating func respond(to token: [UInt8]?) throws(SaslFailure) -> [UInt8]? {
        let current = state
        state = .ended
        do throws(ScramMessageError) {
            switch current {
            case .begins:
                let message = ScramClientFirst(
                    user: user, nonce: nonce, usesDelegationToken: usesDelegationToken)
                state = .challenge(message)
                return message.bytes
            case .challenge(let first):
                return try prove(first, try ScramServerFirst(parsing: token ?? []))
            case .signature(let expected):
                switch try ScramServerFinal(parsing: token ?? []) {
                case .signature(let signature) where ConstantTime.equals(signature, expected): return nil
                case .signature: throw ScramMessageError("the server does not know the password either")
                case .error(let text): throw ScramMessageError("the server refuses: \(text)")
                }
            case .ended: throw ScramMessageError("a message came after the last one")
            }
        } catch {
            throw SaslFailure(error.reason)
        }
    }

    private mutating func prove(
        _ first: ScramClientFirst, _ challenge: ScramServerFirst
    ) throws(ScramMessageError) -> [UInt8] {
        guard challenge.nonce.hasPrefix(first.nonce), challenge.nonce != first.nonce else {
            throw ScramMessageError("the server's nonce does not continue the client's")
        }
        guard (ScramMechanism.iterations.lowerBound...Self.maximumIterations).contains(challenge.iterations)
        else { throw ScramMessageError("the server asks for \(challenge.iterations) iterations") }
        let keys = keys(challenge.salt, challenge.iterations)
        let withoutProof = ScramClientFinal.withoutProof(header: first.header, nonce: challenge.nonce)
        let signed = ScramSignature.message(first.bare, challenge.text, withoutProof)
        let hash = mechanism.hash
        let proof = ScramSignature.exclusiveOr(
            keys.clientKey, hash.authenticationCode(signed, key: keys.storedKey))
        state = .signature(hash.authenticationCode(signed, key: keys.serverKey))
        return Array("\(withoutProof),p=\(Base64.text(proof))".utf8)
    }
}

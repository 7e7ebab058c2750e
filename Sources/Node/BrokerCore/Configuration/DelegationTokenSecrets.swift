internal import Base
package import ClusterMetadata
internal import KafkaProtocol
internal import Security
internal import TextFormats

/// The secrets of delegation tokens, which the metadata does not have: each is the HMAC of the token's ID
/// with the key that all nodes share (`delegation.token.secret.key`). Any thread.
///
/// A client logs in with SCRAM; its password is the HMAC in Base64. The credential for that takes
/// milliseconds to derive, so it is done before the lane needs it, and remembered.
package final class DelegationTokenSecrets: Sendable {
    private struct Login: Hashable {
        let tokenID: String
        let mechanism: ScramMechanism
    }

    private struct Known {
        /// IDs of tokens by their HMACs.
        var byCode: [[UInt8]: String] = [:]
        var ids: NameSet = []
        var credentials: [Login: ScramCredential] = [:]
    }

    private let key: [UInt8]
    private let known = Locked(Known())

    /// Credentials that are remembered. Beyond that all are derived anew.
    private static let credentialCount = 10_000
    private static let saltByteCount = 26

    /// - Parameter key: of at least one byte.
    init(key: String) { self.key = Array(key.utf8) }

    /// The HMAC of a token.
    package func code(of tokenID: String) -> [UInt8] {
        HashFunction.sha512.authenticationCode(Array(tokenID.utf8), key: key)
    }

    /// The ID of the token with this HMAC; nil if there is none.
    package func tokenID(with code: [UInt8], in image: CredentialsImage) -> String? {
        known.withLock { known in
            if known.byCode[code] == nil {
                // Tokens that are gone take memory until they are twice as many as the others.
                if known.ids.count > 2 * image.delegationTokenCount + 1000 { known = Known() }
                for token in image.allDelegationTokens where known.ids.insert(token.tokenID).inserted {
                    known.byCode[self.code(of: token.tokenID)] = token.tokenID
                }
            }
            return known.byCode[code]
        }
    }

    /// Whether `derive` has to be called before a login with the token.
    func needsCredential(_ tokenID: String, _ mechanism: ScramMechanism) -> Bool {
        known.withLock { $0.credentials[Login(tokenID: tokenID, mechanism: mechanism)] == nil }
    }

    /// Derives the credential of a token. Takes milliseconds: not for lanes.
    func derive(_ tokenID: String, _ mechanism: ScramMechanism) {
        let salt = SecretBytes.random(count: Self.saltByteCount)
        let iterations = ScramMechanism.iterations.lowerBound
        let keys = ScramKeys(
            mechanism, password: Base64.text(code(of: tokenID)), salt: salt, iterations: iterations)
        known.withLock { known in
            if known.credentials.count >= Self.credentialCount { known.credentials.removeAll() }
            known.credentials[Login(tokenID: tokenID, mechanism: mechanism)] = ScramCredential(
                keys, salt: salt, iterations: iterations)
        }
    }

    /// What a client that logs in with the token is checked against; nil if the token cannot be used.
    /// - Parameter now: milliseconds since the Unix epoch.
    func login(
        _ tokenID: String, _ mechanism: ScramMechanism, _ image: CredentialsImage, now: Int64
    ) -> ScramServer.TokenLogin? {
        guard let token = image.delegationToken(tokenID), token.isValid(at: now),
            let owner = Principal(token.owner),
            let credential = known.withLock({
                $0.credentials[Login(tokenID: tokenID, mechanism: mechanism)]
            })
        else { return nil }
        return ScramServer.TokenLogin(
            formerOwner: OtherPrincipalField.read(token.unknownTaggedFields),
            credential: credential, owner: owner,
            milliseconds: max(1, min(token.expirationTimestamp, token.maxTimestamp).subtractingSaturated(now))
        )
    }
}

internal import KafkaProtocol
public import Security

/// A delegation token (KIP-48). Times are in milliseconds since the Unix epoch.
public struct DelegationToken: Hashable, Sendable {
    public let id: String
    /// The secret: its Base64 is the password for a login.
    public let code: [UInt8]
    public let owner: Principal
    public let renewers: [Principal]
    public let issuedAt: Int64
    public let expiresAt: Int64
    /// It cannot be renewed beyond this time.
    public let lastsUntil: Int64
}

extension Admin {
    /// The delegation tokens that the caller may see, the oldest first.
    /// - Parameter owners: nil: those of all users.
    public func delegationTokens(
        of owners: [Principal]? = nil
    ) async throws(ClientError) -> [DelegationToken] {
        let request = DescribeDelegationTokenRequest(
            owners: owners.map { $0.map { .init(principalType: $0.type, principalName: $0.name) } })
        return try await ask(
            request, to: .any,
            refusal: { response, broker in
                Self.failure(
                    .describeDelegationToken, broker, "delegation tokens", response.errorCode,
                    Self.reason(response.errorCode))
            },
            { response, _ in
                response.tokens.map { token in
                    DelegationToken(
                        id: token.tokenID, code: token.hmac,
                        owner: Principal(type: token.principalType, name: token.principalName),
                        renewers: token.renewers.map {
                            Principal(type: $0.principalType, name: $0.principalName)
                        }, issuedAt: token.issueTimestamp, expiresAt: token.expiryTimestamp,
                        lastsUntil: token.maxTimestamp)
                }
            })
    }

    /// Creates a delegation token.
    ///
    /// - Parameters:
    ///   - owner: the user that programs log in as; nil: the caller.
    ///   - milliseconds: how long it may last at most; nil: as long as the cluster allows.
    public func createDelegationToken(
        owner: Principal? = nil, renewers: [Principal] = [], milliseconds: Int64? = nil
    ) async throws(ClientError) -> DelegationToken {
        let request = CreateDelegationTokenRequest(
            ownerPrincipalType: owner?.type, ownerPrincipalName: owner?.name,
            renewers: renewers.map { .init(principalType: $0.type, principalName: $0.name) },
            maxLifetimeMilliseconds: milliseconds ?? -1)
        return try await ask(
            request, to: .any, versions: owner == nil ? CreateDelegationTokenRequest.versions : 3...3,
            refusal: { response, broker in
                Self.failure(
                    .createDelegationToken, broker, "delegation token", response.errorCode,
                    Self.reason(response.errorCode))
            },
            { response, _ in
                DelegationToken(
                    id: response.tokenID, code: response.hmac,
                    owner: Principal(type: response.principalType, name: response.principalName),
                    renewers: renewers, issuedAt: response.issueTimestampMilliseconds,
                    expiresAt: response.expiryTimestampMilliseconds,
                    lastsUntil: response.maxTimestampMilliseconds)
            })
    }

    /// Lets a delegation token last longer.
    /// - Parameter milliseconds: from now on; nil: as long as the cluster allows.
    /// - Returns: when it ends, in milliseconds since the Unix epoch.
    public func renewDelegationToken(
        _ token: DelegationToken, milliseconds: Int64? = nil
    ) async throws(ClientError) -> Int64 {
        try await ask(
            RenewDelegationTokenRequest(hmac: token.code, renewPeriodMilliseconds: milliseconds ?? -1),
            to: .any,
            refusal: { response, broker in
                Self.failure(
                    .renewDelegationToken, broker, "delegation token \(token.id)", response.errorCode,
                    Self.reason(response.errorCode))
            }, { response, _ in response.expiryTimestampMilliseconds })
    }

    /// Ends a delegation token.
    /// - Parameter milliseconds: after so long; nil: at once.
    /// - Returns: when it ends, in milliseconds since the Unix epoch.
    public func expireDelegationToken(
        _ token: DelegationToken, milliseconds: Int64? = nil
    ) async throws(ClientError) -> Int64 {
        try await ask(
            ExpireDelegationTokenRequest(hmac: token.code, expiryTimePeriodMilliseconds: milliseconds ?? -1),
            to: .any,
            refusal: { response, broker in
                Self.failure(
                    .expireDelegationToken, broker, "delegation token \(token.id)", response.errorCode,
                    Self.reason(response.errorCode))
            }, { response, _ in response.expiryTimestampMilliseconds })
    }

    /// These responses have no message.
    private static func reason(_ code: ErrorCode) -> String? {
        switch code {
        case .delegationTokenAuthDisabled:
            "the cluster has none; set delegation.token.secret.key on all nodes"
        case .delegationTokenRequestNotAllowed:
            "log in with a user; neither a listener without authentication nor a delegation token will do"
        case .delegationTokenOwnerMismatch: "only its owner and its renewers may do this"
        default: nil
        }
    }
}

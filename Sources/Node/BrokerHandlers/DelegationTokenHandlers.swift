internal import Base
internal import BrokerCore
internal import ClusterMetadata
internal import KafkaProtocol
internal import RaftController
internal import Security
internal import Settings

/// Delegation tokens (KIP-48): a user creates them, and programs log in with them on behalf of the user.
///
/// | request | from |
/// | --- | --- |
/// | create | a user for itself, or for another with the permission `CreateTokens` on that user (KIP-373) |
/// | renew, expire | the owner and the renewers of the token |
/// | describe | the same, its requester, users with `Describe` on it or `DescribeTokens` on its owner |
///
/// All need a connection that has authenticated, and not with a delegation token.
enum DelegationTokenHandlers {
    static let served = [
        ServedAPI(0...3, .everyone, .controller) { (request: CreateDelegationTokenRequest, context) in
            create(request, context)
        },
        ServedAPI(0...2, .everyone, .controller) { (request: RenewDelegationTokenRequest, context) in
            let options = options(context)
            move(request.hmac, .renew(milliseconds: request.renewPeriodMilliseconds, options), context) {
                context.respond(
                    RenewDelegationTokenResponse(errorCode: $0, expiryTimestampMilliseconds: $1))
            }
        },
        ServedAPI(0...2, .everyone, .controller) { (request: ExpireDelegationTokenRequest, context) in
            move(request.hmac, .expire(milliseconds: request.expiryTimePeriodMilliseconds), context) {
                context.respond(
                    ExpireDelegationTokenResponse(errorCode: $0, expiryTimestampMilliseconds: $1))
            }
        },
        ServedAPI(0...3, .everyone) { (request: DescribeDelegationTokenRequest, context) in
            describe(request, context)
        },
    ]

    /// Kafka's time for requests that have failed.
    private static let noTimestamp: Int64 = -1

    /// Of the requests to create and to describe tokens (KIP-373).
    private static let versionWithRequester: Int16 = 3

    private static func options(_ context: RequestContext) -> DelegationTokenOptions {
        let settings = context.core.settings
        return DelegationTokenOptions(
            maximumMilliseconds: settings[BrokerSettings.delegationTokenLifetime],
            renewalMilliseconds: settings[BrokerSettings.delegationTokenExpiry])
    }

    /// - Throws: why the caller may not send any of these requests.
    private static func secrets(_ context: RequestContext) throws(CommandRefusal) -> DelegationTokenSecrets {
        let caller = context.caller
        guard caller.principal != .anonymous, !caller.usesDelegationToken else {
            throw CommandRefusal(
                .delegationTokenRequestNotAllowed,
                "the connection has not authenticated, or with a delegation token")
        }
        guard let secrets = context.core.configuration.security.delegationTokens else {
            throw CommandRefusal(
                .delegationTokenAuthDisabled, "delegation.token.secret.key is not set on this node")
        }
        return secrets
    }

    // MARK: Create

    private static func create(_ request: CreateDelegationTokenRequest, _ context: RequestContext) {
        let requester = context.caller.principal
        var owner = requester
        if let name = request.ownerPrincipalName, !name.isEmpty {
            let named = Principal(type: request.ownerPrincipalType ?? Principal.userType, name: name)
            if named != context.caller.formerPrincipal { owner = named }
        }
        var answer = CreateDelegationTokenResponse(
            principalType: owner.type, principalName: owner.name, issueTimestampMilliseconds: noTimestamp,
            expiryTimestampMilliseconds: noTimestamp, maxTimestampMilliseconds: noTimestamp)
        if context.version >= versionWithRequester {
            answer.tokenRequesterPrincipalType = requester.type
            answer.tokenRequesterPrincipalName = requester.name
        }
        let secrets: DelegationTokenSecrets
        do throws(CommandRefusal) {
            secrets = try self.secrets(context)
            if owner != requester, !context.allows(.createTokens, .user, owner.description) {
                throw CommandRefusal(.delegationTokenAuthorizationFailed, "\(requester) is not \(owner)")
            }
            if request.renewers.contains(where: { $0.principalType != Principal.userType }) {
                throw CommandRefusal(.invalidPrincipalType, "renewers must be of the type User")
            }
        } catch {
            context.note("delegation token not created", error)
            answer.errorCode = error.code
            return context.respond(answer)
        }
        var command = CreateDelegationToken(
            owner: owner, requester: requester,
            renewers: request.renewers.map { Principal(type: $0.principalType, name: $0.principalName) },
            milliseconds: request.maxLifetimeMilliseconds, options: options(context))
        if owner == requester { command.formerOwner = context.caller.formerPrincipal }
        context.submit(command) { [answer] in
            var answer = answer
            switch $0.result {
            case .success(let token):
                answer.issueTimestampMilliseconds = token.issueTimestamp
                answer.expiryTimestampMilliseconds = token.expirationTimestamp
                answer.maxTimestampMilliseconds = token.maxTimestamp
                answer.tokenID = token.tokenID
                answer.hmac = secrets.code(of: token.tokenID)
                context.noteChange(.createTokens, .user, token.owner, [LogField("token", token.tokenID)])
                context.broker.controller.perform { $0?.tokenUpkeep.begin() }
            case .failure(let refusal):
                context.note("delegation token not created", refusal)
                answer.errorCode = refusal.code
            }
            context.respond(answer)
        }
    }

    // MARK: Renew and expire

    private static func move(
        _ code: [UInt8], _ change: MoveDelegationTokenEnd.Change, _ context: RequestContext,
        _ respond: @escaping @Sendable (ErrorCode, Int64) -> Void
    ) {
        let tokenID: String
        do throws(CommandRefusal) {
            let secrets = try self.secrets(context)
            guard let found = secrets.tokenID(with: code, in: context.core.metadata.credentials) else {
                throw CommandRefusal(.delegationTokenNotFound, "there is no such delegation token")
            }
            tokenID = found
        } catch {
            context.note("delegation token not changed", error)
            return respond(error.code, noTimestamp)
        }
        var command = MoveDelegationTokenEnd(tokenID: tokenID, user: context.caller.principal, change)
        command.formerUser = context.caller.formerPrincipal
        context.submit(command) {
            switch $0.result {
            case .success(let end):
                context.noteChange(.alter, .delegationToken, tokenID, [LogField("end", end)])
                respond(.none, end)
            case .failure(let refusal):
                context.note("delegation token not changed", refusal)
                respond(refusal.code, noTimestamp)
            }
        }
    }

    // MARK: Describe

    private static func describe(_ request: DescribeDelegationTokenRequest, _ context: RequestContext) {
        let secrets: DelegationTokenSecrets
        do throws(CommandRefusal) {
            secrets = try self.secrets(context)
        } catch {
            context.note("delegation tokens not described", error)
            return context.respond(DescribeDelegationTokenResponse(errorCode: error.code))
        }
        let owners = request.owners.map { NameSet($0.map { "\($0.principalType):\($0.principalName)" }) }
        let own = NameSet(
            [context.caller.principal, context.caller.formerPrincipal].compactMap { $0?.description })
        let tokens = context.core.metadata.credentials.allDelegationTokens.filter { token in
            let formerOwner = OtherPrincipalField.read(token.unknownTaggedFields)?.description
            let users = [token.owner, formerOwner ?? token.owner, token.requester] + token.renewers
            if let owners, owners.isDisjoint(with: users) { return false }
            return !own.isDisjoint(with: users)
                || context.allows(.describe, .delegationToken, token.tokenID, isNoted: false)
                || context.allows(.describeTokens, .user, token.owner, isNoted: false)
        }
        context.respond(
            DescribeDelegationTokenResponse(
                tokens: tokens.sorted { ($0.issueTimestamp, $0.tokenID) < ($1.issueTimestamp, $1.tokenID) }
                    .map { description(of: $0, secrets, context.version) }))
    }

    private static func description(
        of token: DelegationTokenRecord, _ secrets: DelegationTokenSecrets, _ version: Int16
    ) -> DescribeDelegationTokenResponse.DescribedDelegationToken {
        let owner = Principal(token.owner)
        let requester =
            version >= versionWithRequester ? Principal(token.requester) : nil
        return .init(
            principalType: owner?.type ?? "", principalName: owner?.name ?? "",
            tokenRequesterPrincipalType: requester?.type ?? "",
            tokenRequesterPrincipalName: requester?.name ?? "", issueTimestamp: token.issueTimestamp,
            expiryTimestamp: token.expirationTimestamp, maxTimestamp: token.maxTimestamp,
            tokenID: token.tokenID, hmac: secrets.code(of: token.tokenID),
            renewers: token.renewers.compactMap { Principal($0) }.map {
                .init(principalType: $0.type, principalName: $0.name)
            })
    }
}

internal import Base
public import ClusterMetadata
public import KafkaProtocol
internal import Security

/// Changes the SCRAM credentials of users (KIP-554). Each user succeeds or fails independently.
public struct AlterScramCredentials: ControllerCommand {
    /// The outcome for one user.
    public struct UserOutcome: Sendable, Equatable {
        public let user: String
        /// The error; nil on success.
        public let refusal: CommandRefusal?
    }

    /// Credentials to remove.
    public var deletions: [RemoveUserScramCredentialRecord]
    /// Credentials to add or replace, as the derived keys that the server stores.
    public var upsertions: [UserScramCredentialRecord]
    /// Their passwords are not removed.
    public var nodes = ConnectedNodes()

    public init(
        deletions: [RemoveUserScramCredentialRecord] = [], upsertions: [UserScramCredentialRecord] = []
    ) {
        self.deletions = deletions
        self.upsertions = upsertions
    }

    /// The first metadata.version with SCRAM records (Kafka 3.5).
    static let firstVersion = MetadataVersion(11)

    /// Returns one outcome for each user. A user that appears twice in the request is refused.
    public func decide(
        _ image: MetadataImage, _ context: inout DecisionContext
    ) throws(CommandRefusal) -> Decision<[UserOutcome]> {
        try context.checkCount(deletions.count + upsertions.count)
        var counts: NameDictionary<Int> = [:]
        for name in deletions.map(\.name) + upsertions.map(\.name) { counts[name, default: 0] += 1 }
        var records: [MetadataRecord] = []
        var outcomes: [UserOutcome] = []
        func settle(_ user: String, _ check: () throws(CommandRefusal) -> MetadataRecord) {
            guard let count = counts.removeValue(forKey: user) else { return }
            do throws(CommandRefusal) {
                if image.metadataVersion < Self.firstVersion {
                    throw CommandRefusal(
                        .unsupportedVersion, "The current metadata.version does not support SCRAM")
                }
                let record = try check()
                guard count == 1 else {
                    throw CommandRefusal(
                        .duplicateResource, "A user credential cannot be altered twice in the same request")
                }
                records.append(record)
                outcomes.append(UserOutcome(user: user, refusal: nil))
            } catch {
                outcomes.append(UserOutcome(user: user, refusal: error))
            }
        }
        for deletion in deletions {
            settle(deletion.name) { () throws(CommandRefusal) in
                try Self.check(deletion.name, deletion.mechanism)
                guard image.credentials.scramCredential(of: deletion.name, deletion.mechanism) != nil else {
                    throw CommandRefusal(
                        .resourceNotFound, "Attempt to delete a user credential that does not exist")
                }
                if let refusal = nodes.refusal(of: deletion, image, context) { throw refusal }
                return .removeUserScramCredential(deletion)
            }
        }
        for upsertion in upsertions {
            settle(upsertion.name) { () throws(CommandRefusal) in
                try Self.check(upsertion.name, upsertion.mechanism)
                if upsertion.iterations < ScramMechanism.iterations.lowerBound {
                    throw CommandRefusal(.unacceptableCredential, "Too few iterations")
                }
                if upsertion.iterations > ScramMechanism.iterations.upperBound {
                    throw CommandRefusal(.unacceptableCredential, "Too many iterations")
                }
                return .userScramCredential(upsertion)
            }
        }
        return Decision(outcomes, records: records + Self.tokenRemovals(after: records, image.credentials))
    }

    /// Removes the delegation tokens of users that lose their last credential, or they could still log in.
    private static func tokenRemovals(after records: [MetadataRecord], _ image: CredentialsImage)
        -> [MetadataRecord]
    {
        var owners: NameSet = []
        for case .removeUserScramCredential(let removal) in records
        where image.scramCredentials(of: removal.name).count == 1 {
            owners.insert(Principal(name: removal.name).description)
        }
        if owners.isEmpty { return [] }
        return image.allDelegationTokens.filter { owners.contains($0.owner) }.map(\.tokenID).sorted().map {
            .removeDelegationToken(RemoveDelegationTokenRecord(tokenID: $0))
        }
    }

    private static func check(_ user: String, _ mechanism: Int8) throws(CommandRefusal) {
        if user.isEmpty { throw CommandRefusal(.unacceptableCredential, "Username must not be empty") }
        if ScramMechanism(rawValue: mechanism) == nil {
            throw CommandRefusal(.unsupportedSaslMechanism, "Unknown SCRAM mechanism")
        }
    }
}

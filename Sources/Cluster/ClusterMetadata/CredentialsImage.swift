internal import Base
public import KafkaProtocol
internal import RecordFormat
internal import Security

/// Users with their SCRAM credentials, and delegation tokens.
public struct CredentialsImage: Equatable, Sendable {
    var delegationTokens: NameDictionary<DelegationTokenRecord> = [:]
    private var scramCredentials: [ScramName: UserScramCredentialRecord] = [:]
    /// The number of credentials with each combination of mechanism, iterations and salt length.
    private var shapes: [ScramShape: Int] = [:]
    /// The user name and mechanism of the credential that sorts first; nil if there are no credentials.
    /// `sharedSecret` is taken from this credential.
    private var firstName: ScramName?

    private struct ScramName: Hashable, Comparable {
        let user: String
        let mechanism: Int8

        static func < (left: ScramName, right: ScramName) -> Bool {
            (ExactName(left.user), left.mechanism) < (ExactName(right.user), right.mechanism)
        }
    }

    /// The parameters of a SCRAM credential that a client can observe without knowing the password.
    public struct ScramShape: Hashable, Sendable {
        public let mechanism: Int8
        public let iterations: Int32
        public let saltByteCount: Int

        init(_ record: UserScramCredentialRecord) {
            mechanism = record.mechanism
            iterations = record.iterations
            saltByteCount = record.salt.count
        }
    }

    public init() {}

    public var isEmpty: Bool { delegationTokens.isEmpty && scramCredentials.isEmpty }

    public var delegationTokenCount: Int { delegationTokens.count }
    /// All delegation tokens, in no particular order.
    public var allDelegationTokens: some Collection<DelegationTokenRecord> { delegationTokens.values }
    /// Users with SCRAM credentials, sorted.
    public var userNames: [String] { NameSet(scramCredentials.keys.map(\.user)).sorted() }

    /// Returns the delegation token with this ID, or nil if there is none.
    public func delegationToken(_ id: String) -> DelegationTokenRecord? { delegationTokens[id] }

    /// The SCRAM mechanisms of a user with their numbers of iterations, in the order of the mechanisms.
    public func scramCredentials(of user: String) -> [(mechanism: Int8, iterations: Int32)] {
        ScramMechanism.allCases.compactMap { mechanism in
            scramCredential(of: user, mechanism.rawValue).map { (mechanism.rawValue, $0.iterations) }
        }
    }

    /// Whether a user has any SCRAM credential.
    public func hasUser(_ user: String) -> Bool { !scramCredentials(of: user).isEmpty }

    /// The credential of a user for one mechanism.
    public func scramCredential(of user: String, _ mechanism: Int8) -> UserScramCredentialRecord? {
        scramCredentials[ScramName(user: user, mechanism: mechanism)]
    }

    /// The most common iteration count and salt length among the SCRAM credentials of `mechanism`, or of all
    /// mechanisms if it is nil. A login by an unknown user is answered with a fake credential that has these
    /// parameters, so that a client cannot tell whether the user exists.
    public func commonScramShape(_ mechanism: Int8? = nil) -> ScramShape? {
        shapes.filter { mechanism == nil || $0.key.mechanism == mechanism }.max {
            ($0.value, $0.key.iterations, $0.key.saltByteCount, $0.key.mechanism)
                < ($1.value, $1.key.iterations, $1.key.saltByteCount, $1.key.mechanism)
        }?.key
    }

    /// The secret from which fake SCRAM credentials for unknown users are derived; nil if there are no users.
    /// It is the server key of the user whose name sorts first. That key is suitable because all nodes know
    /// it, clients do not, and it rarely changes.
    public var sharedSecret: [UInt8]? { firstName.flatMap { scramCredentials[$0]?.serverKey } }

    /// The number of delegation tokens as text, such as "1 delegation token"; nil if there are none. Used in
    /// the warning that tokens exist but are not in use.
    public var summary: String? {
        let count = delegationTokenCount
        return count == 0 ? nil : count == 1 ? "1 delegation token" : "\(count) delegation tokens"
    }

    mutating func set(_ record: UserScramCredentialRecord) {
        let name = ScramName(user: record.name, mechanism: record.mechanism)
        if let before = scramCredentials.updateValue(record, forKey: name) { forget(ScramShape(before)) }
        shapes[ScramShape(record), default: 0] += 1
        firstName = min(firstName ?? name, name)
    }

    mutating func remove(_ record: RemoveUserScramCredentialRecord) {
        guard let name = removedName(record), let before = scramCredentials.removeValue(forKey: name) else {
            return
        }
        forget(ScramShape(before))
        if name == firstName { firstName = scramCredentials.keys.min() }
    }

    /// Finds the credential that a removal record refers to. If no user has the exact name, a name that
    /// Unicode treats as equivalent matches too. Earlier releases removed users by such names, and these
    /// users must not come back when the log is replayed.
    private func removedName(_ record: RemoveUserScramCredentialRecord) -> ScramName? {
        let name = ScramName(user: record.name, mechanism: record.mechanism)
        if scramCredentials[name] != nil { return name }
        return scramCredentials.keys.filter {
            $0.mechanism == name.mechanism && ExactName($0.user).wasSame(as: ExactName(name.user))
        }.min()
    }

    private mutating func forget(_ shape: ScramShape) {
        let count = (shapes[shape] ?? 1) - 1
        shapes[shape] = count > 0 ? count : nil
    }

    /// The records that recreate these credentials and tokens, in a deterministic order.
    public var records: [MetadataRecord] {
        var result: [MetadataRecord] = []
        appendRecords(to: &result)
        return result
    }

    /// Appends the records that recreate these credentials and tokens, for a snapshot.
    func appendRecords(to records: inout [MetadataRecord]) {
        records += scramCredentials.sorted { $0.key < $1.key }.map { .userScramCredential($0.value) }
        records += delegationTokens.values.sorted { $0.tokenID < $1.tokenID }.map { .delegationToken($0) }
    }
}

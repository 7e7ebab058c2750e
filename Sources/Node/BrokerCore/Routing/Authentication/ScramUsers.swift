internal import Base
package import ClusterMetadata
package import RecordFormat
package import Security

/// The SCRAM users of a node, for its lanes.
///
/// Nodes authenticate each other before they have a quorum, and with it the committed metadata. Until then
/// the users of the local metadata log count, or those that were given when the directory was formatted.
package final class ScramUsers: Sendable {
    /// Users for the time before this node knows the committed metadata.
    package struct Startup: Sendable {
        var credentials = CredentialsImage()
        /// The end of the local metadata log: from there on the committed metadata have these users as well.
        var endOffset = Offset.zero

        package init(credentials: CredentialsImage = CredentialsImage(), endOffset: Offset = .zero) {
            self.credentials = credentials
            self.endOffset = endOffset
        }
    }

    private let startup = Locked(Startup())

    package func setStartup(_ new: Startup) { startup.withLock { $0 = new } }

    /// The users that count now.
    package func credentials(_ core: LaneCore) -> CredentialsImage {
        let isKnown = !core.metadata.features.isEmpty
        return startup.withLock { startup in
            isKnown && core.metadataOffset >= startup.endOffset
                ? core.metadata.credentials : startup.credentials
        }
    }

    /// Finds the credential of a user. An unknown one gets a decoy, which takes as long and has the shape of
    /// the others; it is the same at each attempt and on each node.
    func lookUp(_ user: String, _ mechanism: ScramMechanism, _ core: LaneCore) -> ScramServer.Lookup {
        let known = credentials(core)
        let shape = known.commonScramShape(mechanism.rawValue)
        let key = Array(core.clusterID.utf8) + (known.sharedSecret ?? [])
        let salt = HashFunction.sha512.authenticationCode(
            Array("salt \(mechanism.name) \(user)".utf8), key: key)
        let decoy = ScramCredential(
            salt: Array(salt.prefix(shape?.saltByteCount ?? Self.saltByteCount)),
            iterations: Int(shape?.iterations ?? Int32(ScramMechanism.standardIterations)),
            storedKey: mechanism.hash.digest(salt), serverKey: mechanism.hash.digest(salt))
        guard let record = known.scramCredential(of: user, mechanism.rawValue),
            record.iterations >= ScramMechanism.iterations.lowerBound
        else { return .decoy(decoy) }
        return .found(
            ScramCredential(
                salt: record.salt, iterations: Int(record.iterations), storedKey: record.storedKey,
                serverKey: record.serverKey))
    }

    private static let saltByteCount = 26

    /// The mechanism in which a user has a credential; of an unknown one that of most others.
    package func mechanism(of user: String, _ core: LaneCore) -> ScramMechanism {
        let known = credentials(core)
        let found =
            known.scramCredentials(of: user).first?.mechanism ?? known.commonScramShape()?.mechanism
        return found.flatMap { ScramMechanism(rawValue: $0) } ?? .sha256
    }
}

internal import Base
internal import ClusterMetadata
public import KafkaProtocol
internal import RaftConsensus
internal import RecordFormat

/// Schedules updates of this node's entry in the voter set: its endpoints and supported versions. A voter
/// that restarts with other settings sends them to the leader (KIP-853), so that others find its new address.
struct OwnVoterEntry {
    /// When to send the next update, in nanoseconds of the monotonic clock; nil if the entry is correct or
    /// this node is no voter.
    fileprivate(set) var due: UInt64?

    /// The nanoseconds between retries. An update can fail during a change of the leader or of the voters.
    fileprivate static let pause: UInt64 = 500_000_000
}

extension Controller {
    /// This node's voter entry according to its configuration; nil if the stored entry already matches, or if
    /// voters have no directory IDs.
    private var correctedEntry: Voter? {
        guard let entry = quorum.ownEntry, entry.key.directoryID != nil, !configuration.endpoints.isEmpty
        else { return nil }
        let right = Voter(
            key: entry.key, endpoints: configuration.endpoints.map { VoterEndpoint($0) },
            supportedVersions: ClusterFeature.kraftVersion.levels)
        return right == entry ? nil : right
    }

    /// Schedules an update if this node's voter entry is outdated. Called when voters or leader may have
    /// changed.
    func lookAtOwnEntry() {
        newDisks.look()
        if correctedEntry == nil {
            ownEntry.due = nil
        } else if ownEntry.due == nil {
            ownEntry.due = 0
        }
    }

    func tellOwnEntry(now: UInt64) {
        guard let due = ownEntry.due, now >= due else { return }
        guard let entry = correctedEntry, let voter = Quorum([entry]).records?.first else {
            ownEntry.due = nil
            return
        }
        ownEntry.due = now + OwnVoterEntry.pause
        if isActive { return propose(.update(voter)) { _ in } }
        // Send the update to the leader. If there is none, send it to all voters, because they need this
        // node's new address to request its vote. If they have moved too, only the settings say where to.
        let others = leaderID.map { [$0] } ?? voterIDs + configuration.bootstrapNodes
        logger.log(
            leaderID == nil ? .debug : .info, "sending this voter's endpoints to the metadata quorum",
            [LogField("endpoints", entry.endpoints.map { "\($0.host):\($0.port)" }.joined(separator: ","))])
        let request = UpdateRaftVoterRequest(voter, clusterID: configuration.clusterID, epoch: epoch)
        for id in others where id != configuration.nodeID {
            // Ignore the response: the update is retried until it appears in the log.
            endpoint.peers?.ask(request, of: id, at: nil) { _ in }
        }
    }
}

extension UpdateRaftVoterRequest {
    init(_ voter: KRaftVoter, clusterID: String?, epoch: LeaderEpoch) {
        self.init(
            clusterID: clusterID, currentLeaderEpoch: epoch, voterID: voter.id,
            voterDirectoryID: voter.directoryID,
            listeners: voter.endpoints.map { .init(name: $0.name, host: $0.host, port: $0.port) },
            kRaftVersionFeature: .init(
                minSupportedVersion: voter.supportedVersions.lowerBound,
                maxSupportedVersion: voter.supportedVersions.upperBound))
    }
}

extension QuorumChange {
    /// Converts an UpdateRaftVoter request; nil if it has no listener or an invalid range of versions.
    public init?(_ request: UpdateRaftVoterRequest) {
        let versions = request.kRaftVersionFeature
        guard !request.listeners.isEmpty, versions.minSupportedVersion <= versions.maxSupportedVersion else {
            return nil
        }
        self = .update(
            KRaftVoter(
                id: request.voterID, directoryID: request.voterDirectoryID,
                endpoints: request.listeners.map { .init(name: $0.name, host: $0.host, port: $0.port) },
                supportedVersions: versions.minSupportedVersion...versions.maxSupportedVersion))
    }
}

internal import Base
internal import ClusterMetadata
internal import LogStorage
internal import RaftConsensus
public import RecordFormat
internal import SystemIO

/// Makes a stopped node the only voter of its quorum, after the majority was lost for good (decision 0044).
///
/// The recovery is one snapshot, far ahead of the log in offset and epoch. It takes effect when that file is
/// renamed, so a crash leaves the node recovered or unchanged. The next start finds that the log ends before
/// its snapshot, and continues from there.
public struct QuorumRecovery {
    /// What a node has of the metadata.
    public struct Findings: Sendable {
        /// When the cluster was founded; nil for clusters of Kafka and of earlier releases.
        public let foundingMilliseconds: Int64?
        /// Of the last record. The best survivor has the highest epoch, and then the highest offset.
        public let epoch: LeaderEpoch
        public let endOffset: Offset
        /// When the last record was written, in milliseconds since 1970.
        public let lastTimestamp: Timestamp
        /// The voters before the recovery.
        public let voters: [KRaftVoter]
        public let brokerIDs: [Int32]
        public let topicCount: Int
        public let partitionCount: Int
        /// Whether replicas compare their logs before one of them leads.
        public let comparesLogs: Bool
        /// Whether the recovery raises kraft.version from 0 to 1.
        public let raisesKRaftVersion: Bool
    }

    /// Why a quorum cannot be recovered from a node.
    public enum Failure: Error, Sendable, CustomStringConvertible {
        case log(MetadataLogError)
        case noMetadata
        case noEpochLeft

        public var description: String {
            switch self {
            case .log(let error): "\(error)"
            case .noMetadata: "this node has no metadata; choose a node that still has its disk"
            case .noEpochLeft: "the quorum has used up its epochs; restore the cluster from a backup"
            }
        }
    }

    public let findings: Findings
    private let log: MetadataLog
    private let metadata: LoadedMetadata
    private let state: QuorumState?

    /// Broker epochs, fencing tokens and versions of keys are offsets of the metadata log. None that the lost
    /// records gave out is used again if these were fewer than this.
    static let offsetJump: Int64 = 1 << 32

    /// Whether the quorum may have been recovered between two offsets of the metadata log.
    public static func liesBetween(_ earlier: Offset, _ later: Offset) -> Bool {
        later.rawValue.subtractingSaturated(earlier.rawValue) >= offsetJump / 2
    }

    /// Reads all records of the log. The last ones may be committed without this node knowing it.
    /// - Parameter configured: the voters of the settings, for a log that lists none.
    public init(_ log: MetadataLog, configured: [KRaftVoter]) throws(Failure) {
        self.log = log
        var loaded: LoadedMetadata
        let view: RaftLogView
        do throws(MetadataLogError) {
            loaded = try log.load()
            view = try log.view(loaded, .read(log), configured: Quorum(configured))
            var delta = MetadataDelta()
            try log.replay(into: &loaded, upTo: log.log.logEndOffset, noting: &delta)
        } catch {
            throw .log(error)
        }
        state = log.stateWriter.stored.file
        if loaded.image.isEmpty { throw .noMetadata }
        metadata = loaded
        let (image, stored) = (loaded.image, view.voters.quorum.records)
        findings = Findings(
            foundingMilliseconds: image.foundingMilliseconds,
            epoch: LeaderEpoch(raft: view.end.epoch), endOffset: loaded.endOffset,
            lastTimestamp: loaded.lastTimestamp, voters: stored ?? configured,
            brokerIDs: image.brokers.sorted.map(\.id), topicCount: image.topics.count,
            partitionCount: image.topics.partitionCount, comparesLogs: image.tracksEligibleLeaders,
            raisesKRaftVersion: stored == nil)
    }

    /// Writes the snapshot in which `voter` is the only voter. It is synced on return.
    public func write(voter: KRaftVoter) throws(Failure) {
        let last = max(findings.epoch, state?.leaderEpoch ?? findings.epoch)
        guard let epoch = RaftEpoch(last).recovered else { throw .noEpochLeft }
        let id = MetadataSnapshotID(
            endOffset: Offset(findings.endOffset.rawValue.addingSaturated(Self.offsetJump)),
            epoch: LeaderEpoch(raft: epoch))
        let image = metadata.image.recovered(by: voter.id, brokerEpoch: id.endOffset.rawValue - 1)
        // Version 0 of the file lists the old voters, and the start would refuse others.
        if let state, state.voters != nil {
            do { try StoredElectionState.write(state, in: log.folder) } catch {
                throw .log(.stateFile(error))
            }
        }
        do {
            try log.snapshots.write(
                image, voters: [voter], id, lastTimestamp: metadata.lastTimestamp, now: log.now)
        } catch {
            throw .log(.log(.io(error)))
        }
        // The records that the log has lost are given up now.
        guard log.formerEnd != nil else { return }
        do { try log.folder.noteRepair(upTo: SnapshotID(id)) } catch { throw .log(.stateFile(error)) }
    }
}

internal import Base
internal import ClusterMetadata
public import ClusterRules
internal import LogStorage
internal import RaftConsensus
internal import RecordFormat

/// Which cluster this node's metadata belong to, and whether it may found one (decision 0014).
extension Controller {
    /// When the cluster was founded; nil until this node knows that its first records are committed.
    public var origin: ClusterOrigin? { endpoint.origin }

    /// Whether this node has committed metadata, or has lost some.
    public var hasData: Bool { origin != nil || !image.features.isEmpty || quorum.log.formerEnd != nil }

    /// Whether this node leads the quorum, or the leader answers its fetches.
    public var hasLeader: Bool { quorum.hasLeader }

    /// Whether the voters include this node's ID with another disk.
    public var hasNewDisk: Bool {
        quorum.voters.voter(configuration.nodeID).map { !quorum.member.isOwn($0) } ?? false
    }

    /// Whether this node may stand for election with an empty log.
    public var mayFound: Bool {
        get { quorum.mayFound }
        set { quorum.mayFound = newValue }
    }

    /// Whether `image` has all records that were known to be committed before the start.
    public var hasReplayedLog: Bool { committedOffset >= quorum.log.log.highWatermark }

    /// Whether this node has halted because the other voters lack what was committed.
    public var hasOutdatedMajority: Bool { quorum.hasOutdatedMajority }

    /// Leaves the quorum until the node is restarted.
    public func halt(because reason: String) { if isRunning { quorum.fail(because: reason) } }

    /// Little more than elections and registrations precede the first unfenced broker.
    private static let maximumLeadingBatchCount = 100

    /// Finds the origin at the start. Raft has the log replayed only after it has accepted a leader, which
    /// may be that of another cluster.
    func readOrigin() {
        var (first, delta) = (committed, MetadataDelta())
        let (log, end) = (quorum.log, quorum.log.log.logEndOffset)
        let committedEnd = max(log.log.highWatermark, endpoint.elections.endOffset)
        var (origin, originEnd) = (first.origin, Offset.zero)
        var isCommitted = origin != nil
        for _ in 0..<Self.maximumLeadingBatchCount where !isCommitted && first.endOffset < end {
            let start = first.endOffset
            // The regular replay reports an error.
            try? log.replay(into: &first, upTo: end, pausingAt: start + 1, noting: &delta)
            if origin == nil { (origin, originEnd) = (first.origin, first.endOffset) }
            // A power failure can take the stored high watermark. But a broker is unfenced only after it has
            // seen committed metadata.
            isCommitted = origin != nil && (start < committedEnd || !first.image.brokers.unfenced.isEmpty)
        }
        endpoint.origin = isCommitted ? origin : nil
        // No leader may cut these records off, also not one that is still founding another cluster.
        if isCommitted { log.log.advanceHighWatermark(to: originEnd) }
    }

    /// Takes the origin from the first committed metadata, and the elections from the latest.
    func noteHistory() {
        if endpoint.origin == nil { endpoint.origin = committed.origin }
        if committedOffset >= endpoint.elections.endOffset { endpoint.elections = committed.elections }
    }

    /// The nodes of `controller.quorum.voters` that follow this leader, and neither vote nor are about to.
    public var listedObservers: [Int32] {
        let heard = nodesHeard(within: quorum.member.raft.fetchTimeout * 2)
        let voters = voterIDs + pendingImage.voterVacancies.map(\.nodeID)
        return configuration.voters.map(\.id).filter { heard.contains($0) && !voters.contains($0) }.sorted()
    }

    /// Lets a quorum that has always had one voter grow to the voters in its settings. It waits until all of
    /// them follow, because two voters are less available than one. They then claim their vacancies.
    public func admitListedVoters() {
        guard isActive, isOnlyVoter, kraftVersion > 0, kafkaNode == nil, !pendingImage.hasShrunkToOneVoter,
            !QuorumRecovery.liesBetween(.zero, endOffset)
        else { return }
        let (added, count) = (listedObservers, configuration.voters.count)
        guard !added.isEmpty, added.count == count - 1 else { return }
        let records = added.map { VoterVacancy(nodeID: $0, voterCount: count).record }
        guard (try? append(records) { _ in }) != nil else { return }
        logger.log(.info, "the quorum grows to the voters of the settings", [LogField("voters", count)])
    }
}

extension LoadedMetadata {
    fileprivate var origin: ClusterOrigin? {
        if let time = image.foundingMilliseconds { return .at(time) }
        return image.features.isEmpty || lastTimestamp.rawValue <= 0 ? nil : .notAfter(lastTimestamp.rawValue)
    }
}

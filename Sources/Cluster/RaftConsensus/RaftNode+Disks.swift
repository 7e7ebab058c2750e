/// The upgrade from kraft.version 0, where voters have only node IDs, to version 1, where they also have
/// directory IDs (KIP-853).
extension RaftNode {
    /// Upgrades the quorum to kraft.version 1, which records each voter's directory ID, if that is possible
    /// now. Works even if the automatic upgrade (`namesDisksByItself`) is turned off.
    public mutating func nameDisks(now: Duration) {
        let wasAllowed = namesDisksByItself
        namesDisksByItself = true
        tick(now: now)
        namesDisksByItself = wasAllowed
    }

    /// Upgrades the quorum to kraft.version 1 by appending a voter set that has directory IDs. Does nothing
    /// until every voter is caught up and has reported its directory ID in a fetch. After the upgrade, a node
    /// that has lost its disk cannot vote under its old identity, and voters can be added and removed.
    ///
    /// Changing all voters at once is safe here: the nodes stay the same, so old and new majorities overlap.
    mutating func nameDisks() {
        let voters = log.voters
        guard namesDisksByItself, let leadership, highWatermark > leadership.epochStart,
            voters.offset < highWatermark,
            voters.quorum.voters.contains(where: { $0.key.directoryID == nil })
        else { return }
        var named: [Voter] = []
        for voter in voters.quorum.voters {
            guard let disk = disk(of: voter, leadership) else { return }
            var voter = voter
            voter.key.directoryID = disk
            named.append(voter)
        }
        appendAsLeader(recordCount: 2, .firstVoters, voters: Quorum(named))
    }

    private func disk(of voter: Voter, _ leadership: Leadership) -> RaftDirectoryID? {
        if let known = voter.key.directoryID { return known }
        if voter.key.id == replica.id { return replica.directoryID }
        // If the node has fetched with several directory IDs, use the most recent one.
        let latest = leadership.progress.filter { $0.key.id == voter.key.id }
            .max { ($0.value.lastFetch ?? .zero, $0.key.order) < ($1.value.lastFetch ?? .zero, $1.key.order) }
        guard let latest, let caughtUp = latest.value.lastCaughtUp,
            now <= caughtUp + configuration.caughtUpWithin
        else { return nil }
        return latest.key.directoryID
    }
}

extension ReplicaKey {
    /// A sort key that breaks ties between replicas the same way in every run.
    fileprivate var order: String { description }
}

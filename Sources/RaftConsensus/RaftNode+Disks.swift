/// How a quorum whose voters are known by number only (kraft.version 0) comes to know their disks (KIP-853).
extension RaftNode {
    /// Names the disks now if that is possible, whatever `namesDisksByItself` says.
    public mutating func nameDisks(now: Duration) {
        let wasAllowed = namesDisksByItself
        namesDisksByItself = true
        tick(now: now)
        namesDisksByItself = wasAllowed
    }

    /// Puts the voters with their disks into the log, as soon as each is known to have the log on one: its
    /// fetches say on which. From then on who has lost its disk does not vote as its old self, and voters can
    /// be changed.
    ///
    /// The nodes stay the same, so any majority before has a node in common with any after.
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
        // Of several that the node has come with, the one that it has now.
        let latest = leadership.progress.filter { $0.key.id == voter.key.id }
            .max { ($0.value.lastFetch ?? .zero, $0.key.order) < ($1.value.lastFetch ?? .zero, $1.key.order) }
        guard let latest, let caughtUp = latest.value.lastCaughtUp,
            now <= caughtUp + configuration.caughtUpWithin
        else { return nil }
        return latest.key.directoryID
    }
}

extension ReplicaKey {
    /// Puts replicas into one order on every run.
    fileprivate var order: String { description }
}

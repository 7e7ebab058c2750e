internal import ClusterMetadata
internal import ClusterRules
public import LogStorage
internal import RaftConsensus

/// What a controller does while the disk of its metadata log is slow, hanging or full.
extension Controller {
    /// Whether this node leads, and the other voters that have fetched within `limit` are a majority without
    /// it. Those whose own disks are slow or hang do not count: they would do no better.
    public func hasSuccessors(within limit: Duration) -> Bool {
        guard let description = quorum.description,
            let now = description.voters.first(where: { $0.key.id == description.leaderID })?.lastFetch
        else { return false }
        let others = description.voters.filter { voter in
            voter.key.id != description.leaderID && voter.lastFetch.map { now - $0 <= limit } == true
                && image.brokers[voter.key.id]?.standing.hasStallingDisk != true
        }
        return others.count * 2 > description.voters.count
    }

    /// By how much slow disks lengthen the time-outs of the quorum.
    public var diskDelay: Duration { quorum.diskDelay.current(now: quorum.now) }

    /// Has the election state be written by another thread. If the disk hangs, the lane then still finds the
    /// new leader, and sends its heartbeats there.
    /// - Parameter submit: nil has the lane write. The only voter needs that: it leads as soon as it starts.
    public func writeElectionState(with submit: FileWorker.Submit?) { quorum.log.stateWriter.submit = submit }
}

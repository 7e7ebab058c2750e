/// Rules for a node whose disk has lost records that it may have acknowledged. A majority that committed them
/// may have counted this node, so it votes as if it still had them, and does not stand for election.
extension RaftNode {
    /// Whether a candidate has all records that this node's log has or has lost.
    func isComplete(_ candidateEnd: OffsetAndEpoch) -> Bool {
        candidateEnd.isAtLeastAsUpToDate(as: log.end)
            && candidateEnd.isAtLeastAsUpToDate(as: lostLogEnd ?? log.end)
    }

    /// Ends the restrictions when the synced log is as recent as the lost one, or equals the leader's.
    /// Reaching the high watermark is not enough: the leader may still count the old acknowledgements.
    mutating func checkLostRecords(equalsLeadersLog: Bool = false) {
        guard let lost = lostLogEnd, log.isSynced else { return }
        if equalsLeadersLog || log.end.isAtLeastAsUpToDate(as: lost) { lostLogEnd = nil }
    }

    /// Reports that the log may have reached `end` before it was damaged. Call it before the first input.
    public mutating func noteLostRecords(upTo end: OffsetAndEpoch) {
        lostLogEnd = end
        checkLostRecords()
    }
}

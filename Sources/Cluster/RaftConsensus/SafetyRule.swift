/// The individual rules on which Raft's safety depends.
///
/// A test makes a node ignore one rule and expects the simulation to detect a violation, which proves that
/// the rule is tested. Available only with an `@_spi(Canaries)` import.
@_spi(Canaries) public enum SafetyRule: String, CaseIterable, Sendable {
    /// A voter votes for at most one candidate in each epoch.
    case oneVotePerEpoch
    /// A voter votes only for a candidate whose log is at least as up to date as its own.
    case upToDateCandidate
    /// A node that has lost its disk does not vote under its old directory ID.
    case diskIdentity
    /// A node sends a message only after the election state on which it depends is on stable storage.
    case promiseBeforeMessage
    /// A follower fetches only when its log is synced, because the fetch offset acknowledges earlier records.
    case fetchFromSyncedEnd
    /// The leader counts only the synced part of its own log towards the high watermark.
    case countSyncedEnd
    /// A completed sync counts only for the records that were written before it. If these were truncated and
    /// replaced in the meantime, the new records at the same offsets do not count as synced.
    case syncedMeansThisRecord
    /// Records of earlier epochs are committed only together with a record of the leader's own epoch.
    case commitOwnEpoch
    /// The leader counts a fetch and returns records only if the logs match up to the fetch offset.
    case divergenceCheck
    /// A follower accepts a fetch response only for the request that it is waiting on, and only once.
    case answerOnce
    /// A candidate counts a vote only in the epoch for which the vote was granted.
    case voteOfItsEpoch
    /// Voters change one at a time.
    case oneVoterChange
    /// The leader changes the voter set only after it has committed a record of its own epoch.
    case committedBeforeVoterChange
    /// A voter set takes effect when it is appended, and is reverted when its record is truncated.
    case votersFollowTheLog
}

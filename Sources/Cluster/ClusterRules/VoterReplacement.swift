/// The changes of the quorum with which one node takes the vote of another.
///
/// The new voter is added before the old one is removed. Adding a live voter never costs the majority, and a
/// run that is interrupted in between still finds the old voter, and so knows what is left to do.
public struct VoterReplacement: Sendable, Equatable {
    /// The old voter cannot be removed: the others that are live would be no majority.
    public struct MissingMajority: Error, Equatable {
        /// The voters that would stay, and do not follow the leader.
        public let silent: [Int32]
    }

    public let addsNew: Bool
    public let removesOld: Bool
    /// The number of voters afterwards.
    public let voterCount: Int

    /// - Parameter silent: the voters that do not follow the leader.
    public init(old: Int32, new: Int32, voters: [Int32], silent: [Int32]) throws(MissingMajority) {
        removesOld = voters.contains(old)
        addsNew = removesOld && !voters.contains(new)
        let after = voters.filter { $0 != old } + (addsNew ? [new] : [])
        voterCount = after.count
        let missing = after.filter(silent.contains)
        if removesOld, after.count - missing.count <= after.count / 2 {
            throw MissingMajority(silent: missing)
        }
    }
}

import Base
import Testing

@testable import RaftConsensus

@Suite("Nodes whose disk or history is not the quorum's")
struct HistoryTests {
    private static func key(_ id: Int32, disk: UInt64? = 1) -> ReplicaKey {
        ReplicaKey(id: id, directoryID: disk.map { RaftDirectoryID(high: UInt64(id), low: $0) })
    }

    private static func quorum(_ keys: ReplicaKey...) -> Quorum { Quorum(keys.map { Voter(key: $0) }) }
    private static let three = quorum(key(1), key(2), key(3))
    private static let configured = quorum(key(1, disk: nil), key(2, disk: nil), key(3, disk: nil))

    /// Node 1 after its first time-out. Its log has these voter sets, and is empty if `epoch` is 0.
    private func node(_ quorums: [Quorum], epoch: RaftEpoch = 5) -> RaftNode {
        let log = RaftLogView(
            epochStarts: epoch == 0 ? [] : [OffsetAndEpoch(offset: 0, epoch: 5)],
            endOffset: epoch == 0 ? 0 : 9,
            voters: quorums.enumerated().map { VotersAt(offset: RaftOffset(Int64($0) - 1), quorum: $1) })
        var node = RaftNode(
            replica: Self.key(1), promise: QuorumPromise(epoch: epoch), log: log,
            configuration: RaftConfiguration(), generator: SeededGenerator(seed: 1), now: .zero)
        node.tick(now: .seconds(1))
        return node
    }

    private func deliver(_ body: RaftMessage.Body, from sender: Int32, to node: inout RaftNode) {
        let message = RaftMessage(
            sender: sender, receiver: 1, request: RequestNumber(rawValue: 1), body: body)
        node.step(message, now: .seconds(1))
    }

    private func answerPreVote(from sender: Int32, granted: Bool = true, _ node: inout RaftNode) {
        let header = AnswerHeader(epoch: node.promise.epoch, leaderID: nil)
        deliver(
            .voteAnswer(VoteAnswer(header: header, isGranted: granted, isPreVote: true)), from: sender,
            to: &node)
    }

    @Test("a replaced disk that returns does not cast the vote of its successor")
    func oldDisk() {
        let (two, three) = (Self.key(2), Self.key(3))
        var node = node([Self.three, Self.quorum(two, three), Self.quorum(Self.key(1, disk: 2), two, three)])
        answerPreVote(from: 2, &node)
        #expect(node.role == .prospective)
        answerPreVote(from: 3, &node)
        #expect(node.role == .candidate)
    }

    @Test("a new cluster begins when all voters agree or the others stay silent, not when one refuses")
    func founding() {
        var waiting = node([Self.configured], epoch: 0)
        answerPreVote(from: 2, &waiting)
        #expect(waiting.role == .prospective)
        var (agreed, refused, silent) = (waiting, waiting, waiting)
        answerPreVote(from: 3, &agreed)
        answerPreVote(from: 3, granted: false, &refused)
        silent.tick(now: .seconds(2))
        #expect([agreed.role, refused.role, silent.role] == [.candidate, .unattached, .candidate])
    }

    @Test("an empty node that has heard of committed records neither stands nor votes for a shorter log")
    func committedElsewhere() {
        var node = node([Self.configured], epoch: 0)
        let header = AnswerHeader(error: .notLeaderOrFollower, epoch: 0, leaderID: nil)
        deliver(.fetchAnswer(FetchAnswer(header: header, highWatermark: 7)), from: 3, to: &node)
        #expect(!node.mayStand)
        for (end, isGranted) in [(RaftOffset(6), false), (RaftOffset(7), true)] {
            let request = VoteRequest(
                epoch: 4, candidate: Self.key(2), voter: Self.key(1, disk: nil),
                logEnd: OffsetAndEpoch(offset: end, epoch: 3), isPreVote: false)
            deliver(.vote(request), from: 2, to: &node)
            #expect((node.promise.voted != nil) == isGranted)
        }
    }

    @Test("an old voter that has learned the epoch of a recovered quorum neither stands nor elects its like")
    func recovered() throws {
        let epoch = try #require(RaftEpoch(4).recovered)
        var node = node([Self.three], epoch: epoch)
        #expect(node.role == .unattached)
        let request = VoteRequest(
            epoch: epoch, candidate: Self.key(2), voter: Self.key(1),
            logEnd: OffsetAndEpoch(offset: 20, epoch: 6), isPreVote: false)
        deliver(.vote(request), from: 2, to: &node)
        #expect(node.promise.voted == nil)
    }

    @Test("requests with ever higher epochs do not look like a recovery")
    func pushed() {
        var node = node([Self.three])
        for _ in 0..<300 {
            let epoch = RaftEpoch(node.promise.epoch.rawValue + RaftEpoch.longestJump)
            deliver(
                .endQuorumEpoch(EndQuorumEpochRequest(epoch: epoch, leaderID: 2, preferredSuccessors: [])),
                from: 2, to: &node)
        }
        #expect(node.promise.epoch > 1_000_000 && node.mayStand)
    }

    /// The leader's step when node 3 asks with a second disk, which is caught up.
    private func step(
        _ replacement: inout VoterReplacement, at now: Int, second: Int, third: Int?, vacancy: Int? = nil
    ) -> VoterReplacement.Step {
        func status(_ key: ReplicaKey, _ time: Int) -> ReplicaStatus {
            ReplicaStatus(key: key, logEndOffset: 9, lastFetch: .seconds(time), lastCaughtUp: .seconds(time))
        }
        let voters = [status(Self.key(1), now), status(Self.key(2), second)]
        let quorum = QuorumDescription(
            leaderID: 1, epoch: 5, since: .zero, highWatermark: 9,
            voters: voters + (third.map { [status(Self.key(3), $0)] } ?? []),
            observers: [status(Self.key(3, disk: 2), now)])
        return replacement.step(for: Self.key(3, disk: 2), vacancy: vacancy, quorum, now: .seconds(now))
    }

    @Test("a disk is removed when it is silent and the rest can commit; only a vacancy is filled")
    func replacement() {
        var replacement = VoterReplacement(RaftConfiguration())
        #expect(step(&replacement, at: 11, second: 11, third: 10) == .wait)
        #expect(step(&replacement, at: 12, second: 10, third: 10) == .wait)
        #expect(step(&replacement, at: 12, second: 12, third: 10) == .remove(Self.key(3)))
        #expect(step(&replacement, at: 13, second: 13, third: nil) == .wait)
        #expect(step(&replacement, at: 13, second: 13, third: nil, vacancy: 2) == .wait)
        #expect(step(&replacement, at: 13, second: 13, third: nil, vacancy: 3) == .add)
    }

    @Test("a node is refused while the voter with its ID keeps fetching")
    func twin() {
        var replacement = VoterReplacement(RaftConfiguration())
        let steps = (10...14).map { step(&replacement, at: $0, second: $0, third: $0) }
        #expect(steps == [.wait, .wait, .wait, .wait, .refuse])
    }
}

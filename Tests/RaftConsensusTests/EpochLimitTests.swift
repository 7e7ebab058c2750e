import Base
import Testing

@testable import RaftConsensus

@Suite("Implausible epochs")
struct EpochLimitTests {
    private static func key(_ id: Int32) -> ReplicaKey { ReplicaKey(id: id, directoryID: nil) }

    /// Node 1, whose log ends in `logEpoch`.
    private func node(voters: [Int32] = [1, 2, 3], epoch: RaftEpoch = 5, logEpoch: RaftEpoch = 5) -> RaftNode
    {
        let quorum = Quorum(voters.map { Voter(key: Self.key($0)) })
        let log = RaftLogView(
            epochStarts: [OffsetAndEpoch(offset: 0, epoch: logEpoch)], endOffset: 1,
            voters: [VotersAt(offset: -1, quorum: quorum)])
        return RaftNode(
            replica: Self.key(1), promise: QuorumPromise(epoch: epoch), log: log,
            configuration: RaftConfiguration(), generator: SeededGenerator(seed: 1), now: .zero)
    }

    /// Completes the node's writes of its promise.
    private func sent(by node: inout RaftNode) -> [RaftMessage] {
        var messages: [RaftMessage] = []
        while case let effects = node.takeEffects(), !effects.isEmpty {
            for effect in effects {
                if case .send(let message) = effect { messages.append(message) }
                if case .persist(_, let token) = effect { node.complete(.persisted(token), now: .zero) }
            }
        }
        return messages
    }

    private func requests(_ epoch: RaftEpoch) -> [RaftMessage.Body] {
        let end = OffsetAndEpoch(offset: 9, epoch: 5)
        return [
            .vote(
                VoteRequest(
                    epoch: epoch, candidate: Self.key(2), voter: Self.key(1), logEnd: end, isPreVote: false)),
            .beginQuorumEpoch(BeginQuorumEpochRequest(epoch: epoch, leaderID: 2, voter: Self.key(1))),
            .endQuorumEpoch(EndQuorumEpochRequest(epoch: epoch, leaderID: 2, preferredSuccessors: [])),
        ]
    }

    private func responses(_ epoch: RaftEpoch) -> [RaftMessage.Body] {
        let header = AnswerHeader(error: .fencedLeaderEpoch, epoch: epoch, leaderID: 2)
        return [
            .voteAnswer(VoteAnswer(header: header, isGranted: false, isPreVote: true)),
            .beginQuorumEpochAnswer(header), .endQuorumEpochAnswer(header),
            .fetchAnswer(FetchAnswer(header: header, highWatermark: 0)),
            .fetchSnapshotAnswer(
                FetchSnapshotAnswer(header: header, snapshot: SnapshotID(offset: 1, epoch: 5))),
        ]
    }

    /// A node in epoch 5 after a message that bears the number of its Fetch, and what it sends then.
    private func after(_ body: RaftMessage.Body) throws -> (node: RaftNode, sent: [RaftMessage]) {
        var node = node()
        let fetch = try #require(sent(by: &node).last)
        node.step(RaftMessage(sender: 2, receiver: 1, request: fetch.request, body: body), now: .zero)
        let messages = sent(by: &node)
        return (node, messages)
    }

    @Test("a request may be 65,536 epochs ahead; one beyond that is answered and changes nothing")
    func requestsAhead() throws {
        for body in requests(65_541) { #expect(try after(body).node.promise.epoch == 65_541) }
        for body in requests(65_542) + requests(RaftEpoch(.max)) {
            let (node, messages) = try after(body)
            #expect(node.promise == QuorumPromise(epoch: 5) && messages.count == 1)
        }
    }

    @Test("a node that is far behind learns the epoch from responses, unless few epochs would be left")
    func responsesAhead() throws {
        for body in responses(2_000_000_000) { #expect(try after(body).node.promise.epoch == 2_000_000_000) }
        for body in responses(RaftEpoch(.max - 1)) { #expect(try after(body).node.promise.epoch == 5) }
    }

    @Test("a snapshot of a later epoch than its leader's is not downloaded")
    func snapshotAhead() throws {
        for (epoch, isDownloaded) in [(RaftEpoch(5), true), (RaftEpoch(.max), false)] {
            let answer = FetchAnswer(
                header: AnswerHeader(epoch: 5, leaderID: 2), highWatermark: 9,
                snapshot: SnapshotID(offset: 9, epoch: epoch))
            #expect((try after(.fetchAnswer(answer)).node.download != nil) == isDownloaded)
        }
    }

    @Test("a node that has stored the largest epoch goes on far beyond its log, and is elected")
    func stored() {
        var node = node(voters: [1], epoch: RaftEpoch(.max))
        #expect(node.promise == QuorumPromise(epoch: 65_541, voted: Self.key(1)))
        _ = sent(by: &node)
        node.tick(now: .seconds(5))
        #expect(node.role == .leader && node.promise.epoch == 65_542)
    }

    @Test("a node whose log has used up the epochs halts with a reason", arguments: [Int32.max - 1, .max])
    func exhausted(epoch: Int32) {
        var node = node(voters: [1], epoch: RaftEpoch(epoch), logEpoch: RaftEpoch(epoch))
        node.tick(now: .seconds(5))
        #expect(node.fault == .noEpochLeft(RaftEpoch(epoch)))
    }
}

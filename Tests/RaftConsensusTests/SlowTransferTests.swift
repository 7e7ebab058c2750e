import Base
import Testing

@testable import RaftConsensus

/// Voter 1 fetches a snapshot from node 2.
@Suite struct SlowTransferTests {
    private static let snapshot = SnapshotID(offset: 9, epoch: 5)
    private var node: RaftNode

    init() throws {
        let quorum = Quorum([1, 2, 3].map { Voter(key: ReplicaKey(id: $0)) })
        let log = RaftLogView(
            epochStarts: [OffsetAndEpoch(offset: 0, epoch: 5)], endOffset: 1,
            voters: [VotersAt(offset: -1, quorum: quorum)])
        node = RaftNode(
            replica: ReplicaKey(id: 1), promise: QuorumPromise(epoch: 5, leaderID: 2), log: log,
            configuration: RaftConfiguration(), generator: SeededGenerator(seed: 1), now: .zero)
        try offerSnapshot()
        let chunk = SnapshotChunk.bytes([1, 2, 3], position: 0, size: 10)
        try answer(.fetchSnapshotAnswer(.init(header: node.header(), snapshot: Self.snapshot, chunk: chunk)))
    }

    private mutating func lastRequest() throws -> RaftMessage {
        var last: RaftMessage?
        while case let effects = node.takeEffects(), !effects.isEmpty {
            for case .send(let message) in effects { last = message }
            for case .persist(_, let token) in effects { node.complete(.persisted(token), now: node.now) }
        }
        return try #require(last)
    }

    private mutating func answer(_ body: RaftMessage.Body) throws {
        let number = try lastRequest().request
        node.step(RaftMessage(sender: 2, receiver: 1, request: number, body: body), now: node.now)
    }

    private mutating func offerSnapshot() throws {
        try answer(.fetchAnswer(.init(header: node.header(), highWatermark: 1, snapshot: Self.snapshot)))
    }

    @Test("a voter waits while a response arrives, and for one fetch time-out after its last part")
    mutating func silence() throws {
        let request = try lastRequest()
        for _ in 0..<20 {
            node.tick(now: node.now + .milliseconds(400))
            node.requestAdvanced(request, now: node.now)
        }
        #expect(node.fetching.inFlight?.request == request.request)
        node.tick(now: node.now + .milliseconds(625))
        #expect(node.role == .prospective)
    }

    @Test("a keep-alive does not make a replica seem caught up")
    func keepAlive() {
        var progress = FollowerProgress()
        progress.fetched(from: 1, leaderEnd: 5, at: .seconds(1))
        progress.heard(at: .seconds(9))
        progress.fetched(from: 5, leaderEnd: 8, at: .seconds(10))
        #expect(progress.lastCaughtUp == .seconds(1))
    }

    @Test("after a stall, a snapshot continues only in the same epoch", arguments: [5, 6] as [Int32])
    mutating func stall(epoch: Int32) throws {
        node.tick(now: .seconds(1))
        #expect(node.role == .prospective)
        try answer(.beginQuorumEpoch(.init(epoch: RaftEpoch(epoch), leaderID: 2, voter: node.replica)))
        try offerSnapshot()
        #expect(node.download?.position == (epoch == 5 ? 3 : 0))
    }
}

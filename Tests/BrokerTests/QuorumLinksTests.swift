import KafkaProtocol
import NodeLinks
import RaftController
import Security
import SystemIO
import Testing

@testable import Broker
@testable import BrokerCore

/// Requests between members of the metadata quorum, on a lane without a node.
@Suite struct QuorumLinksTests {
    /// The reason why a request to `port` has no answer, after `milliseconds` of the simulated clock.
    private func failure(
        _ fixture: LaneFixture, port: UInt16, after milliseconds: Int64
    ) -> QuorumRequestFailure? {
        let links = QuorumLinks(fixture.core.peers, milliseconds: 500, longestMilliseconds: 4_000) { _ in
            NodeAddress(host: "127.0.0.1", port: port)
        }
        var failure: QuorumRequestFailure?
        links.send(.vote(VoteRequest(topics: [])), to: 2, progress: {}) {
            if case .failure(let reason) = $0 { failure = reason }
        }
        fixture.settle()
        if milliseconds > 0 { fixture.advance(milliseconds: milliseconds) }
        return failure
    }

    @Test("A port without a process refuses the request at once")
    func refused() throws {
        // Closed at once, so that nothing listens there.
        let port = try Socket.listen().port()
        #expect(failure(try LaneFixture(), port: port, after: 0) == .refused)
    }

    @Test("A process that accepts connections and does not answer refuses nothing")
    func paused() throws {
        let socket = try Socket.listen()
        let port = try socket.port()
        #expect(failure(try LaneFixture(), port: port, after: 0) == nil)
        #expect(failure(try LaneFixture(), port: port, after: 3_000) == .disconnected)
        withExtendedLifetime(socket) {}
    }

    @Test("A request to an isolated node is lost without a report")
    func isolated() throws {
        let fixture = try LaneFixture()
        fixture.core.peers.isolate(from: [2], ignoring: [2])
        let port = try Socket.listen().port()
        #expect(failure(fixture, port: port, after: 3_000) == nil)
    }

    @Test("A voter that has to log in connects to the other followers before an election")
    func prepared() throws {
        let fixture = try LaneFixture()
        let (leader, follower) = (try Socket.listen(), try Socket.listen())
        try follower.setNonBlocking()
        let ports = [try leader.port(), try follower.port()]
        var configuration = LinkConfiguration(clientID: "voter")
        configuration.login = SaslLogin(.plain, user: "node", password: "secret")
        let peers = PeerLinks(fixture.core.lane, configuration, fixture.core.peers.resolver, seed: 1)
        defer { withExtendedLifetime(leader) { peers.close() } }
        let links = QuorumLinks(peers, milliseconds: 500, longestMilliseconds: 4_000) {
            NodeAddress(host: "127.0.0.1", port: ports[Int($0) - 2])
        }
        links.otherVoters = { [2, 3] }
        links.send(.fetch(FetchRequest()), to: 2, progress: {}) { _ in }
        fixture.settle()
        var count = 0
        while case .accepted = follower.acceptNow() { count += 1 }
        #expect(count == 2)
    }
}

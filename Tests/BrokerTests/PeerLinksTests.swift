import KafkaProtocol
import NodeLinks
import Testing

@testable import Broker
@testable import BrokerCore

/// Links to other nodes on a lane without a node.
@Suite struct PeerLinksTests {
    /// The error of a request to node 2, once there is one.
    private final class Asked {
        private(set) var error: LinkError?

        init(_ fixture: LaneFixture, _ address: NodeAddress, _ use: PeerLinks.Use = .partitions) {
            fixture.core.peers.ask(
                MetadataRequest(), of: 2, at: address, use, milliseconds: 1_000
            ) { [unowned self] in
                if case .failure(let error) = $0 { self.error = error }
            }
        }
    }

    @Test("A request to an isolated node gets no answer until its time is up")
    func isolated() throws {
        let fixture = try LaneFixture()
        let address = NodeAddress(host: "127.0.0.1", port: try fixture.listen())
        fixture.core.peers.isolate(from: [2], ignoring: [2])
        let asked = Asked(fixture, address)
        fixture.advance(milliseconds: 999)
        #expect(asked.error == nil)
        fixture.advance(milliseconds: 2)
        guard case .timedOut? = asked.error else {
            Issue.record("the request has not timed out")
            return
        }
    }

    @Test("A request that has waited for a cut to end is answered then")
    func healed() throws {
        let fixture = try LaneFixture()
        let address = NodeAddress(host: "127.0.0.1", port: try fixture.listen())
        fixture.core.peers.isolate(from: [1], ignoring: [])
        var clusterID: String?
        fixture.core.peers.ask(
            DescribeClusterRequest(), of: 1, at: address, .partitions, milliseconds: 1_000
        ) { clusterID = (try? $0.get())?.body.clusterID }
        fixture.settle()
        #expect(clusterID == nil)
        fixture.core.peers.isolate(from: [], ignoring: [])
        fixture.settle()
        #expect(clusterID == fixture.core.clusterID)
    }

    @Test("A request is answered over the link, which opens on first use")
    func answers() throws {
        let fixture = try LaneFixture()
        let address = NodeAddress(host: "127.0.0.1", port: try fixture.listen())
        var clusterID: String?
        fixture.core.peers.ask(
            DescribeClusterRequest(), of: 1, at: address, .partitions, milliseconds: 1_000
        ) { clusterID = (try? $0.get())?.body.clusterID }
        fixture.settle()
        #expect(clusterID == fixture.core.clusterID)
    }

    @Test("Abandoning a node fails its requests of that use only, and closing fails all")
    func abandons() throws {
        let fixture = try LaneFixture()
        let address = NodeAddress(host: "127.0.0.1", port: try fixture.listen())
        let command = Asked(fixture, address, .commands)
        let question = Asked(fixture, address, .partitions)
        #expect(command.error == nil && question.error == nil)
        fixture.core.peers.abandon(2, [.commands], "another node leads")
        #expect(command.error != nil)
        #expect(question.error == nil)
        fixture.core.peers.close()
        #expect(question.error != nil)
        #expect(Asked(fixture, address).error != nil)
    }
}

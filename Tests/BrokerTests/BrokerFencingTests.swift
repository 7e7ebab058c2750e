import SystemIO
import Testing

@testable import Broker
@testable import BrokerCore

/// What the active controller does about a broker whose connection was closed.
@Suite struct BrokerFencingTests {
    private final class Cluster {
        let controller: ActiveController
        let fencing: BrokerFencing

        init(port: UInt16) throws {
            controller = try ActiveController(port: port)
            fencing = BrokerFencing(controller.fixture.core, controller.quorumMember)
        }

        var isFenced: Bool? { controller.image.brokers[2]?.isFenced }

        /// The connection of broker 2 is closed, and time passes.
        func probe(milliseconds: Int64) {
            fencing.probe(2)
            controller.fixture.settle()
            wait(milliseconds: milliseconds)
        }

        func wait(milliseconds: Int64) {
            for _ in 0..<(milliseconds / 10) { controller.fixture.advance(milliseconds: 10) }
        }
    }

    /// A port at which no process listens.
    private static func closedPort() throws -> UInt16 { try Socket.listen().port() }

    @Test("A broker whose port refuses connections is fenced at once")
    func refused() throws {
        let cluster = try Cluster(port: try Self.closedPort())
        #expect(cluster.isFenced == false)
        cluster.probe(milliseconds: 0)
        #expect(cluster.isFenced == true)
    }

    @Test("A broker that cannot be reached for another reason is left to its session")
    func cutOff() throws {
        let cluster = try Cluster(port: try Self.closedPort())
        cluster.controller.fixture.core.peers.isolate(from: [2], ignoring: [2])
        cluster.probe(milliseconds: 3_000)
        #expect(cluster.isFenced == false)
    }

    @Test("A paused broker, which accepts connections and does not answer, is left to its session")
    func paused() throws {
        let socket = try Socket.listen()
        let cluster = try Cluster(port: try socket.port())
        cluster.probe(milliseconds: 3_000)
        #expect(cluster.isFenced == false)
        withExtendedLifetime(socket) {}
    }

    @Test("A broker that closes connections while its process ends is fenced when it refuses them")
    func ending() throws {
        var socket: Socket? = try Socket.listen()
        let cluster = try Cluster(port: try #require(socket).port())
        cluster.probe(milliseconds: 0)
        #expect(cluster.isFenced == false)
        // The kernel resets the connection that waits to be accepted.
        socket = nil
        cluster.wait(milliseconds: 300)
        #expect(cluster.isFenced == true)
    }
}

import Base
import ClusterMetadata
import Settings
import SimulationKit
import SystemIO
import Testing

@testable import Broker
@testable import BrokerCore
@testable import NodeLinks
@testable import Transport

/// The addresses are only compared: nothing connects to them.
@Suite("Hosts that are exempt from limits of connections")
struct ExemptHostTests {
    private func host(_ text: String) throws -> HostAddress { try #require(HostAddress(text)) }

    /// The limits of node 1, a voter with one listener.
    private func limits(_ settings: [(key: String, value: String)]) throws -> ConnectionLimits {
        let fixed: [(key: String, value: String)] = [
            ("node.id", "1"), ("listeners", "PLAINTEXT://192.0.2.1:9092"),
            ("controller.quorum.voters", "1@192.0.2.1:9092,2@second:9092,3@127.0.0.3:9092"),
        ]
        let values = try SettingValues.starting(file: nil, commandLine: fixed + settings).values
        let configuration = try BrokerConfiguration(values, directoryPaths: ["/data"], coreCount: 1)
        let second = try host("192.0.2.2")
        return ConnectionLimits(
            configuration.connectionLimits(values, ClientQuotasImage()) { [HostAddress($0) ?? second] })
    }

    @Test("at a listener that clients have filled, only the voters on other machines come in")
    func voters() throws {
        let limits = try limits([("max.connections", "1"), ("max.connections.per.ip", "2")])
        func admit(_ text: String) throws -> RefusalReason? {
            limits.admit(try host(text), at: "PLAINTEXT", now: 0)
        }
        #expect(try admit("192.0.2.9") == nil)
        for refused in ["192.0.2.9", "192.0.2.1", "127.0.0.3"] {
            #expect(try admit(refused) == .tooManyConnections, "\(refused)")
        }
        #expect(try (0..<3).map { _ in try admit("192.0.2.2") } == [nil, nil, .tooManyFromAddress])
    }

    @Test("a broker does not exempt a voter on its own machine")
    func voterOnSameMachine() throws {
        let limits = try limits([
            ("process.roles", "broker"), ("controller.quorum.voters", "2@192.0.2.1:9093,3@second:9092"),
            ("max.connections", "1"),
        ])
        #expect(limits.settings.nodeAddresses == [try host("192.0.2.2")])
    }

    @Test("the names of voters are looked up only if there is a limit")
    func withoutLimit() throws {
        #expect(try limits([]).settings.nodeAddresses.isEmpty)
        #expect(try limits([("max.connection.creation.rate", "5")]).settings.nodeAddresses.count == 1)
    }

    @Test("the name of an exempt host is resolved again when it comes late, and when it moves")
    func movingHost() throws {
        let fixture = try LaneFixture([("dmq.connections.exempt.hosts", "peer")])
        let (core, address) = (fixture.core, Locked<HostAddress?>(nil))
        let resolver = NameResolver { name throws(IOError) in
            guard let known = address.withLock({ $0 }) else { throw IOError(.resolve, name, .noSuchFile) }
            return [SocketAddress(known, port: 0)]
        }
        let copier = ReplicaCopier(timeSource: fixture.clock)
        defer {
            resolver.finish()
            copier.stop()
        }
        let settings = NodeSettings(
            core.configuration, copier: copier, hostLimits: HostLimits(core.lane, resolver, core.logger),
            logger: core.logger)
        func run(until isDone: () -> Bool) -> Bool {
            for _ in Attempts() {
                if isDone() { return true }
                fixture.clock.advance(milliseconds: 100)
                core.lane.turn(waitNanoseconds: 1_000_000)
            }
            return false
        }
        settings.updateConnectionLimits()
        #expect(run { !fixture.sink.lines(containing: "not resolved", "peer").isEmpty })
        for next in [try host("192.0.2.2"), try host("192.0.2.3")] {
            address.withLock { $0 = next }
            #expect(run { settings.limits.settings.exemptAddresses == [next] }, "\(next)")
        }
    }
}

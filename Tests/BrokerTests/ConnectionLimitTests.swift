import KafkaProtocol
import SimulationKit
import Testing
import Transport

@testable import Broker
@testable import BrokerCore

@Suite("Limits of connections lock out neither nodes nor operators")
struct ConnectionLimitTests {
    private let twoListeners = [
        (key: "listeners", value: "CLIENTS://127.0.0.1:0,NODES://127.0.0.1:0"),
        (key: "listener.security.protocol.map", value: "CLIENTS:PLAINTEXT,NODES:PLAINTEXT"),
        (key: "inter.broker.listener.name", value: "NODES"),
    ]

    private func isServed(_ node: TestNode, listener: Int = 0) throws -> Bool {
        let client = try BrokerClient(port: node.node.listeners[listener].address.port)
        return (try? client.metadata([])) != nil
    }

    private func store(_ name: String, _ value: String, _ client: BrokerClient) throws {
        let config = IncrementalAlterConfigsRequest.AlterableConfig(
            name: name, configOperation: 0, value: value)
        let answer = try client.ask(
            IncrementalAlterConfigsRequest(resources: [
                .init(resourceType: 4, resourceName: "", configs: [config])
            ]),
            version: 1)
        try #require(answer.responses.first?.errorCode == ErrorCode.none)
    }

    @Test("the inter-broker listener takes connections when clients have used up the limits")
    func listenerOfNodes() throws {
        let node = try TestNode(
            twoListeners + [("max.connections", "1"), ("max.connection.creation.rate", "3")])
        let first = try node.client()
        try first.metadata([])
        #expect(try !isServed(node))
        // The clock stands still, so the rate would stop the second of these.
        for _ in 0..<5 { #expect(try isServed(node, listener: 1)) }
        try first.metadata([])
    }

    @Test("the only listener of a broker is not exempt")
    func onlyListener() throws {
        let node = try TestNode([("max.connections", "1")])
        let first = try node.client()
        try first.metadata([])
        #expect(try !isServed(node))
        try first.metadata([])
    }

    @Test(
        "a stored limit of 0 that would refuse every connection is ignored, also after a restart",
        arguments: ["max.connections", "max.connections.per.ip"])
    func storedZero(name: String) throws {
        let node = try TestNode()
        try store(name, "0", try node.client())
        #expect(try isServed(node))
        #expect(node.sink.lines(containing: "limit of 0 is ignored", name).count == 1)
        node.stop()
        #expect(try isServed(TestNode(in: node.directory)))
    }

    @Test("a stored limit of 0 closes the listener of clients while that of nodes is open")
    func closedForClients() throws {
        let node = try TestNode(twoListeners)
        try store("max.connections", "0", try node.client())
        #expect(try !isServed(node))
        #expect(try isServed(node, listener: 1))
    }

    @Test("a host that is exempt gets past stored limits")
    func exemptHost() throws {
        let node = try TestNode()
        try store("max.connections.per.ip.overrides", "127.0.0.1:0", try node.client())
        #expect(try !isServed(node))
        node.stop()
        let again = try TestNode(
            [("dmq.connections.exempt.hosts", "127.0.0.1"), ("max.connections", "0")], in: node.directory)
        #expect(try isServed(again))
    }
}

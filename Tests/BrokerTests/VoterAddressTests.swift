import NodeLinks
import RecordFormat
import Settings
import Testing

@testable import Broker
@testable import BrokerCore

@Suite("Addresses of voters")
struct VoterAddressTests {
    @Test("addresses are tried in turn, and failures of an address that was left change nothing")
    func choice() {
        let all = [NodeAddress(host: "old", port: 1), NodeAddress(host: "new", port: 1)]
        var choice = AddressChoice()
        var chosen: [String?] = []
        for failed in [0, 0, 1, 1, 0] {
            choice.noteFailure(at: all[failed], among: all)
            chosen.append(choice.address(among: all)?.host)
        }
        #expect(chosen == ["new", "new", "old", "old", "new"])
    }

    private func endpoints(_ settings: [String: String]) throws -> [String] {
        let common = [
            "node.id": "1", "listeners": "A://:1001,B://:1002,C://:1003",
            "listener.security.protocol.map": "A:PLAINTEXT,B:PLAINTEXT,C:PLAINTEXT",
        ]
        let pairs = common.merging(settings) { $1 }.map { (key: $0.key, value: $0.value) }
        let values = try SettingValues.starting(file: nil, commandLine: pairs).values
        return try BrokerConfiguration(values, directoryPaths: ["/data"], coreCount: 1)
            .controllerEndpoints(hostName: "machine") { _ in nil }.map { "\($0.name) \($0.host):\($0.port)" }
    }

    @Test("a voter publishes all controller listeners, the one that it connects to first")
    func controllerListeners() throws {
        for port in [1002, 1003] {
            let found = try endpoints([
                "controller.listener.names": "C,B", "controller.quorum.voters": "1@one:\(port)",
            ])
            #expect(found == ["C one:1003", "B one:1002"])
        }
    }

    @Test("without controller listeners the inter-broker one is used, unless the voters name the first")
    func interBroker() throws {
        var settings = ["inter.broker.listener.name": "B"]
        #expect(try endpoints(settings) == ["B machine:1002", "A machine:1001"])
        settings["controller.quorum.voters"] = "1@one:1001"
        #expect(try endpoints(settings) == ["A one:1001", "B one:1002"])
        #expect(try endpoints([:]) == ["A machine:1001"])
    }
}

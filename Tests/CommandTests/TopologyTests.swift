import ClusterTools
import Foundation
import Settings
import Testing

@testable import AdminCommands
@testable import DMQProgram

@Suite("a topology file")
struct TopologyTests {
    private let text = """
        {"services": {
            "metadata-services": [{"id": 1, "host": "one", "port": 9093, "url": "http://one:9093"},
                                  {"id": 3, "host": "three", "port": 9093, "url": "http://three:9093"}],
            "storage-services": [{"id": 1, "host": "one", "port": 9092, "url": "http://one:9092"},
                                 {"id": 2, "host": "two", "port": 9092, "url": "http://two:9092"}]}}
        """

    /// - Parameter addresses: of this machine.
    private func settings(
        _ id: Int32, _ text: String, addresses: [String] = []
    ) throws -> (settings: [(key: String, value: String)], notes: [String]) {
        try Topology(Array(text.utf8), path: "services.json").settings(
            of: id, path: "services.json", isLocal: { addresses.contains($0) })
    }

    private func plan(_ id: Int32, _ text: String, addresses: [String] = []) throws -> ListenerPlan {
        let pairs = try settings(id, text, addresses: addresses).settings
        return try ListenerPlan(try SettingValues.starting(file: nil, commandLine: pairs).values)
    }

    @Test("a node listens on its host where the machine has that address, else on all addresses")
    func binds() throws {
        func binds(_ host: String) throws -> [String] {
            let changed = self.text.replacing("\"one\"", with: "\"\(host)\"")
            return try plan(1, changed, addresses: ["127.0.0.1", "::1", "10.0.0.1"]).listeners.map(
                \.bind.description)
        }
        #expect(try binds("127.0.0.1") == ["127.0.0.1:9092", "127.0.0.1:9093"])
        #expect(try binds("localhost") == ["127.0.0.1:9092", "127.0.0.1:9093"])
        #expect(try binds("10.0.0.1") == ["10.0.0.1:9092", "10.0.0.1:9093"])
        #expect(try binds("::1") == ["[::1]:9092", "[::1]:9093"])
        #expect(try binds("one") == [":9092", ":9093"])
        #expect(try binds("203.0.113.7") == [":9092", ":9093"])
        let foreign = text.replacing("\"one\"", with: "\"203.0.113.7\"")
        #expect(
            try settings(1, foreign).notes[0]
                == "203.0.113.7 is not an address of this machine: PLAINTEXT listens on all addresses")
        #expect(try settings(1, text).notes == [])
    }

    @Test("who is named in both lists is both; each gets the voters, and what others are told of it")
    func roles() throws {
        let both = try plan(1, text)
        #expect(both.roles == [.broker, .controller])
        #expect(both.listeners.map(\.isController) == [false, true])
        #expect(both.listeners.map { $0.advertised?.description } == ["one:9092", "one:9093"])
        #expect(both.voters?.map(\.nodeID) == [1, 3])
        #expect(try plan(2, text).roles == [.broker])
        #expect(try plan(3, text).roles == [.controller])
    }

    @Test("numbers may be in quotes or have a point, as templates and spreadsheets write them")
    func numbers() throws {
        let quoted = text.replacing("\"id\": 1", with: "\"id\": \"1\"").replacing("9092", with: "9092.0")
        #expect(try settings(1, quoted).settings.map(\.value) == settings(1, text).settings.map(\.value))
    }

    @Test("one port for both is one listener")
    func shared() throws {
        let plan = try plan(1, text.replacingOccurrences(of: "9093", with: "9092"))
        #expect(plan.listeners.map(\.name) == ["PLAINTEXT"])
    }

    @Test(
        "what is wrong with a file is named",
        arguments: [
            ("[", "is not JSON: unexpected end in line 1, column 2"),
            ("{}", "has no list services.metadata-services"),
            (
                #"{"services": {"metadata-services": [], "storage-services": []}}"#,
                "metadata-services is empty"
            ),
            (
                #"{"services": {"metadata-services": [{"id":1,"host":"a","port":0}],"storage-services":[]}}"#,
                "services.metadata-services[0] needs an id"
            ),
            (
                #"{"services": {"metadata-services": [{"id":7,"host":"a","port":1}],"storage-services":[]}}"#,
                "no service with the id 1; it has 7"
            ),
        ])
    func refused(text: String, reason: String) {
        let error = #expect(throws: CommandFailure.self) { _ = try plan(1, text) }
        #expect(error?.description.contains(reason) == true, "\(String(describing: error))")
    }

    @Test("a cluster of dmq up is found again by its folder")
    func local() throws {
        let folder = FileManager.default.temporaryDirectory.appendingPathComponent("dmq-local-\(UUID())")
        try FileManager.default.createDirectory(at: folder, withIntermediateDirectories: false)
        defer { try? FileManager.default.removeItem(at: folder) }
        #expect(throws: CommandFailure.self) { try LocalCluster.load(folder.path) }
        let cluster = LocalCluster(
            directory: folder.path,
            nodes: [.init(id: 1, port: 5, processID: 77), .init(id: 2, port: 6, processID: 0)], voters: [1])
        try cluster.save()
        let found = try LocalCluster.load(folder.path)
        #expect(found.nodes.map(\.processID) == [77, 0])
        #expect(try found.node(2).port == 6)
        #expect(throws: CommandFailure.self) { try found.node(3) }
        #expect(found.settings(of: found.nodes[0])[1] == "controller.quorum.voters=1@127.0.0.1:5")
        #expect(found.settings(of: found.nodes[1])[1] == "controller.quorum.bootstrap.servers=127.0.0.1:5")
    }

    @Test("a cluster that was formed keeps its voters, grows by brokers, and needs a majority")
    func regrown() throws {
        let folder = FileManager.default.temporaryDirectory.appendingPathComponent("dmq-local-\(UUID())")
        try FileManager.default.createDirectory(at: folder, withIntermediateDirectories: false)
        defer { try? FileManager.default.removeItem(at: folder) }
        func prepared(_ count: Int?) throws -> (cluster: LocalCluster, count: Int) {
            try LocalCluster.prepared(folder.path, count: count, port: 100)
        }
        let first = try prepared(nil)
        #expect(first.count == 3 && first.cluster.voters == [1, 2, 3])
        try first.cluster.save()
        let grown = try prepared(5)
        #expect(
            grown.count == 5 && grown.cluster.voters == [1, 2, 3]
                && grown.cluster.nodes.map(\.port) == Array(100...104))
        try grown.cluster.save()
        #expect(try prepared(nil).count == 5)
        let fewer = try prepared(2)
        #expect(fewer.count == 2 && fewer.cluster.nodes.count == 5)
        let error = #expect(throws: CommandFailure.self) { _ = try prepared(1) }
        #expect(error?.description.contains("needs 2 of them, not 1") == true)
    }
}

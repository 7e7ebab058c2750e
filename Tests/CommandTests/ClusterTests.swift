import Foundation
import Testing

/// Several nodes on this machine, and what a person does with them.
@Suite("A cluster of four nodes, three of which vote at first")
struct ClusterTests {
    private func roles(_ found: Finished) -> [Int: String] {
        let nodes = (try? found.objects().first?["nodes"] as? [NSDictionary]) ?? []
        return Dictionary(
            nodes.compactMap { node in
                guard let id = node["id"] as? Int, let role = node["role"] as? String else { return nil }
                return (id, role == "leader" ? "voter" : role)
            }, uniquingKeysWith: { first, _ in first })
    }

    @Test("voters are changed, brokers are shown, cordoned and drained through any node")
    func operate() throws {
        let cluster = try ClusterProcesses(voters: [1, 2, 3], others: [4])
        try cluster.wait("four brokers are there", at: 1, "cluster", "health", "--json") {
            $0.status == 0 && $0.text.contains("true")
        }
        try cluster.wait("all are listed", at: 4, "broker", "list") {
            $0.text.components(separatedBy: "online").count == 5
        }
        // Also the broker whose own node decided was not counted on before it served.
        let records = try Programs.run(
            Programs.built("dmq-dump-log"),
            [
                "--json", "--cluster-metadata-decoder", "--no-progress",
                cluster.directory / "data-4/__cluster_metadata-0",
            ]
        ).objects().compactMap { $0["value"] as? NSDictionary }
        let registered = records.filter { $0["type"] as? String == "registerBroker" }
        #expect(registered.count == 4)
        #expect(registered.allSatisfy { ($0["data"] as? NSDictionary)?["fenced"] as? Bool == true })
        // Voters that were configured by number get to be known by their disks.
        try cluster.wait("disks are known", at: 2, "cluster", "quorum", "--json") { found in
            let nodes = (try? found.objects().first?["nodes"] as? [NSDictionary]) ?? []
            return nodes.count == 4 && nodes.allSatisfy { $0["directoryID"] is String }
                && roles(found) == [1: "voter", 2: "voter", 3: "voter", 4: "observer"]
        }
        let added = try cluster.dmq("cluster", "add-controller", "4", at: 3)
        #expect(added.status == 0, "\(added.errors)")
        let removed = try cluster.dmq("cluster", "remove-controller", "1", at: 2)
        #expect(removed.status == 0, "\(removed.errors)")
        try cluster.wait("the voters are others", at: 4, "cluster", "quorum", "--json") {
            roles($0).filter { $0.value == "voter" }.keys.sorted() == [2, 3, 4]
        }
        // They decide without the one that has gone.
        cluster.stop(1)
        try cluster.wait("broker 1 is offline", at: 3, "broker", "list") { $0.text.contains("offline") }
        try cluster.wait(
            "topics are created", at: 2, "topic", "create", "t", "-p", "6", "-r", "1", "--if-not-exists"
        ) { $0.status == 0 }
        let replicated = try cluster.dmq("topic", "create", "r", "-r", "2", at: 3)
        #expect(replicated.status == 0, "\(replicated.errors)")
        // The dry run shows the moves, and changes nothing.
        let planned = try cluster.dmq("broker", "drain", "2", "--dry-run", at: 3)
        #expect(planned.status == 0 && planned.text.contains("t-"), "\(planned.errors)")
        #expect(try !cluster.dmq("broker", "list", at: 3).text.contains("cordoned"))
        let drained = try cluster.dmq("broker", "drain", "2", at: 3)
        #expect(drained.text == "broker 2 is cordoned and has no replicas\n", "\(drained.errors)")
        try cluster.wait("the broker is cordoned", at: 3, "broker", "list") { $0.text.contains("cordoned") }
        try cluster.dmq("topic", "create", "u", "-p", "6", at: 3)
        let leaders = try cluster.dmq("topic", "describe", "u", "--json", at: 3).objects()
            .compactMap { $0["partitions"] as? [NSDictionary] }.joined().map { $0["leader"] as? Int }
        #expect(leaders.count == 6 && !leaders.contains(2))
        // A broker that is gone is forgotten when it is asked for.
        #expect(try cluster.dmq("broker", "unregister", "1", at: 3).status == 0)
        try cluster.wait("broker 1 is forgotten", at: 4, "broker", "list") {
            $0.status == 0 && !$0.text.contains("offline")
        }
    }
}

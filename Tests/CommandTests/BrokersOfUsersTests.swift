import Foundation
import Testing

/// The commands that look after brokers and the metadata quorum, against a broker that runs.
@Suite("dmq broker, and dmq cluster beyond info")
struct BrokersOfUsersTests {
    @Test("the quorum, its health and what the nodes agree on are shown, as text and as JSON")
    func cluster() throws {
        let broker = try BrokerProcess()
        try broker.dmq("topic", "create", "t", "-p", "3")
        let quorum = try #require(try broker.dmq("cluster", "quorum", "--json").objects().first)
        let nodes = try #require(quorum["nodes"] as? [NSDictionary])
        #expect(quorum["leader"] as? Int == 1)
        #expect(nodes.map { $0["role"] as? String } == ["leader"] && nodes[0]["lag"] as? Int == 0)
        #expect(try broker.dmq("cluster", "quorum").text.contains("leader 1  epoch"))

        let health = try broker.dmq("cluster", "health")
        #expect(health.status == 0, "\(health.text) \(health.errors)")
        #expect(health.text == "all is well: 1 broker, 1 voter, 1 topic with 3 partitions\n")
        #expect(try broker.dmq("cluster", "health", "--json").objects()[0]["healthy"] as? Bool == true)

        let voter = try broker.dmq("cluster", "add-controller", "1")
        #expect(voter.status == 1 && voter.errors.contains("node 1 is a voter already"))
        let nobody = try broker.dmq("cluster", "add-controller", "4", "--timeout", "5s")
        #expect(nobody.status == 1 && nobody.errors.contains("node 4 does not follow the metadata"))
        #expect(try broker.dmq("cluster", "remove-controller", "4").errors.contains("node 4 is no voter"))

        func level(_ name: String = "metadata.version") throws -> Int? {
            try broker.dmq("cluster", "features", "--json").objects()
                .first { $0["name"] as? String == name }?["level"] as? Int
        }
        #expect(try level("kraft.version") == 1)
        #expect(
            try broker.dmq("cluster", "features", "--set", "metadata.version=26", "--dry-run").status == 0)
        #expect(try level() == 25)
        #expect(try broker.dmq("cluster", "features", "--set", "metadata.version=26").status == 0)
        #expect(try level() == 26)
        let back = try broker.dmq("cluster", "features", "--set", "metadata.version=21")
        #expect(back.status == 1 && back.errors.contains("INVALID_UPDATE_VERSION"))
        #expect(try broker.dmq("cluster", "features", "--set", "metadata.version").status == 2)
    }

    @Test("health advises a cluster with lower feature levels to raise them, and does not fail")
    func advice() throws {
        let broker = try BrokerProcess()
        try broker.dmq("cluster", "features", "--set", "transaction.version=0", "--downgrade")
        let health = try broker.dmq("cluster", "health")
        #expect(health.status == 0 && health.lines.last?.hasPrefix("all is well") == true)
        #expect(health.text.contains("run dmq cluster features --set transaction.version=2"))
    }

    @Test("a broker is listed, cordoned and let go; the last one cannot be drained or forgotten")
    func brokers() throws {
        let broker = try BrokerProcess()
        try broker.dmq("topic", "create", "t", "-p", "2")
        let listed = try #require(try broker.dmq("broker", "list", "--json").objects().first)
        #expect(listed["leaderCount"] as? Int == 2 && listed["replicaCount"] as? Int == 2)
        #expect(listed["state"] as? String == "online, controller")

        #expect(try broker.dmq("broker", "cordon", "1").text == "broker 1 cordoned\n")
        #expect(try broker.dmq("broker", "list").text.contains("online, cordoned, controller"))
        let refused = try broker.dmq("topic", "create", "u")
        #expect(refused.status == 1 && refused.errors.contains("INVALID_REPLICATION_FACTOR"))
        #expect(try broker.dmq("broker", "uncordon", "1").status == 0)
        #expect(try broker.dmq("topic", "create", "u").status == 0)

        let drained = try broker.dmq("broker", "drain", "1", "--dry-run")
        #expect(drained.status == 1 && drained.errors.contains("there is no other broker for t-0, t-1"))
        #expect(try broker.dmq("broker", "drain", "5").errors.contains("there is no broker 5"))
        #expect(try broker.dmq("broker", "unregister", "1").errors.contains("stop it first"))
        #expect(try broker.dmq("broker", "cordon", "one").status == 2)

        #expect(try broker.dmq("topic", "elect-leaders").text == "no partition got another leader\n")
        #expect(try broker.dmq("topic", "elect-leaders", "t", "nowhere").status == 1)
    }
}

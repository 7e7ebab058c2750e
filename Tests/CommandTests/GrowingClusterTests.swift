import Foundation
import Testing

/// Tests of a broker that starts standalone and that other nodes join later (KIP-853).
@Suite("A node that began alone", .serialized)
struct GrowingClusterTests {
    /// Short, so that brokers are missed soon.
    private static let sessions = ["broker.heartbeat.interval.ms=200", "broker.session.timeout.ms=5000"]

    private func voters(_ found: Finished) -> [Int] {
        let nodes = (try? found.objects().first?["nodes"] as? [NSDictionary]) ?? []
        return nodes.filter { $0["role"] as? String != "observer" }.compactMap { $0["id"] as? Int }
    }

    @Test("grows to three voters, any one of which can be killed, and keeps what it had")
    func growing() throws {
        let cluster = try ClusterProcesses(alone: 1, Self.sessions)
        try cluster.wait("a topic is made", at: 1, "topic", "create", "first", "--if-not-exists") {
            $0.status == 0
        }
        for id in [2, 3] { try cluster.join(id, knowing: [1], Self.sessions) }
        try cluster.wait("three brokers are there", at: 1, "broker", "list") {
            $0.text.components(separatedBy: "online").count == 4
        }
        // The first node detects a stopped broker even though it is the only controller.
        cluster.stop(3)
        try cluster.wait("broker 3 is missed", at: 1, "broker", "list") { $0.text.contains("offline") }
        try cluster.startAgain(3)
        try cluster.wait("broker 3 is back", at: 1, "broker", "list") {
            $0.text.components(separatedBy: "online").count == 4
        }
        let misled = try cluster.dmq(
            "cluster", "add-controller", "2", "--address", "127.0.0.1:1", "--timeout", "8s", at: 1)
        #expect(
            misled.status == 1 && misled.errors.contains("does not answer at 127.0.0.1:1"), "\(misled.errors)"
        )
        for id in [2, 3] {
            let added = try cluster.dmq("cluster", "add-controller", "\(id)", at: id)
            #expect(added.status == 0, "\(added.errors)")
        }
        for victim in [1, 2, 3] {
            let other = victim % 3 + 1
            cluster.stop(victim)
            try cluster.wait("others decide", at: other, "topic", "create", "t\(victim)", "--if-not-exists") {
                $0.status == 0
            }
            try cluster.startAgain(victim)
            try cluster.wait("node \(victim) votes again", at: victim, "cluster", "health") { $0.status == 0 }
            try cluster.wait("three vote", at: victim, "cluster", "quorum", "--json") {
                voters($0) == [1, 2, 3]
            }
        }
        // One that has moved is found again, and needed when another is gone.
        cluster.stop(3)
        try cluster.startAgain(3, moves: true)
        try cluster.wait("node 3 is known at its new port", at: 2, "cluster", "quorum") {
            $0.text.contains(cluster.address(3))
        }
        cluster.stop(2)
        try cluster.wait("nodes 1 and 3 decide", at: 1, "topic", "create", "moved", "--if-not-exists") {
            $0.status == 0
        }
        #expect(
            try cluster.dmq("topic", "list", at: 1).lines.sorted() == ["first", "moved", "t1", "t2", "t3"])
    }
}

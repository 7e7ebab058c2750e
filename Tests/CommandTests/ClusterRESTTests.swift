import Foundation
import SimulationKit
import Testing

/// What the REST interface of any node says of the whole cluster.
@Suite("The REST interface of a cluster of three nodes")
struct ClusterRESTTests {
    /// Status and body of an answer.
    private func ask(
        _ cluster: ClusterProcesses, _ id: Int, _ path: String, method: String = "GET"
    ) throws -> (Int, NSDictionary) {
        let found = try Programs.run(
            URL(fileURLWithPath: "/usr/bin/curl"),
            ["-s", "-m", "20", "-w", "\n%{http_code}", "-X", method]
                + ["http://\(cluster.address(id))/api/v1/\(path)"])
        let status = try #require(found.lines.last.flatMap { Int($0) }, "\(found.text) \(found.errors)")
        let body = found.lines.dropLast().joined(separator: "\n")
        let object = try? JSONSerialization.jsonObject(with: Data(body.utf8))
        return (status, object as? NSDictionary ?? [:])
    }

    @Test("needs Describe on the cluster for the status of a quorum without a leader")
    func leaderlessQuorum() throws {
        let cluster = try ClusterProcesses(voters: [1, 2]) { _ in
            [
                "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer",
                "allow.everyone.if.no.acl.found=true",
            ]
        }
        try cluster.wait("two brokers are there", at: 1, "broker", "list") {
            $0.text.components(separatedBy: "online").count == 3
        }
        #expect(try cluster.dmq("acl", "add", "ANONYMOUS", "all", "cluster", at: 1).status == 0)
        // A leader that resigns knows no leader from then on. A follower returns to the old one in between.
        let leader = try #require(try ask(cluster, 1, "raft/status").1["leaderId"] as? Int)
        try cluster.dmq("acl", "add", "ANONYMOUS", "describe", "cluster", "--deny", at: 1)
        try #require(try Attempts().contains { _ in try ask(cluster, leader, "raft/status").0 == 403 })
        cluster.stop(3 - leader)
        let isLeaderless = try Attempts().contains { _ in
            let refusal = try ask(cluster, leader, "metadata/topics/t?forward=false", method: "DELETE").1
            return "\(refusal)".contains("No controller is known")
        }
        try #require(isLeaderless)
        #expect(try ask(cluster, leader, "raft/status").0 == 403)
    }

    @Test("has what other nodes have acknowledged, where that is asked for, and the groups of all brokers")
    func everywhere() throws {
        let cluster = try ClusterProcesses(voters: [1, 2, 3])
        try cluster.wait("three brokers are there", at: 1, "broker", "list") {
            $0.text.components(separatedBy: "online").count == 4
        }
        for number in 1...12 {
            let made = try cluster.dmq("topic", "create", "t\(number)", at: number % 3 + 1)
            #expect(made.status == 0, "\(made.errors)")
            let path = "metadata/topics/t\(number)?consistency=linearizable"
            for id in 1...3 { #expect(try ask(cluster, id, path).0 == 200, "t\(number) at node \(id)") }
        }

        let groups = (1...6).map { "readers-\($0)" }
        for group in groups {
            try cluster.wait(
                "group \(group) is there", at: 1, "group", "reset-offsets", group, "-t", "t1",
                "--to-earliest",
                "--execute"
            ) {
                $0.status == 0
            }
        }
        for id in 1...3 {
            let (status, answer) = try ask(cluster, id, "groups")
            let found = (answer["groups"] as? [NSDictionary] ?? []).compactMap { $0["groupId"] as? String }
            #expect(status == 200 && found == groups, "node \(id): \(answer)")
            #expect(answer["missingBrokers"] as? [Int] == [])
            for group in groups { #expect(try ask(cluster, id, "groups/\(group)").0 == 200) }
        }

        // Without a majority a node still serves its local metadata, but no linearizable reads.
        cluster.stop(2)
        cluster.stop(3)
        #expect(try ask(cluster, 1, "metadata/topics/t1").0 == 200)
        #expect(try ask(cluster, 1, "metadata/topics/t1?consistency=linearizable").0 == 503)
    }
}

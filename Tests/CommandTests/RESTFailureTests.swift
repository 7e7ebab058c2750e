import Foundation
import SimulationKit
import Testing

@Suite("The REST interface while brokers fail")
struct RESTFailureTests {
    private func curl(_ cluster: ClusterProcesses, _ id: Int, _ path: String, _ body: String?) -> [String] {
        ["-s", "-m", "60", "http://\(cluster.address(id))/api/v1/\(path)"] + (body.map { ["-d", $0] } ?? [])
    }

    @discardableResult
    private func ask(
        _ cluster: ClusterProcesses, _ id: Int, _ path: String, _ body: String? = nil
    ) throws -> NSDictionary {
        let found = try Programs.run(URL(fileURLWithPath: "/usr/bin/curl"), curl(cluster, id, path, body))
        return try #require(try found.objects().first, "\(path): \(found.errors)")
    }

    /// Node 1 is the controller, so that the others can fail.
    private func cluster(_ settings: [String] = []) throws -> ClusterProcesses {
        let cluster = try ClusterProcesses(voters: [1], others: [2, 3]) { _ in settings }
        try cluster.wait("three brokers are there", at: 1, "broker", "list") {
            $0.text.components(separatedBy: "online").count == 4
        }
        return cluster
    }

    /// Moves the only partition of a topic, and waits until the first replica leads it.
    private func place(_ topic: String, on replicas: [Int], _ cluster: ClusterProcesses) throws {
        let partition = #""topic":"\#(topic)","partition":0"#
        try ask(cluster, 1, "metadata/reassignments", #"{\#(partition),"replicas":\#(replicas)}"#)
        for _ in Attempts() {
            try ask(cluster, 1, "metadata/elections", #"{\#(partition),"type":"PREFERRED"}"#)
            let found = (try ask(cluster, 1, "metadata/topics/\(topic)")["partitions"] as? [NSDictionary])?
                .first
            if found?["leader"] as? Int == replicas[0],
                (found?["isr"] as? [Int])?.sorted() == replicas.sorted()
            {
                return
            }
        }
        Issue.record("\(topic) is not on \(replicas)")
    }

    @Test("a search and a preview of offsets name the partitions that are offline")
    func offline() throws {
        let cluster = try cluster(["offsets.topic.num.partitions=1"])
        try cluster.dmq("topic", "create", "t", "--partitions", "3", "--replication-factor", "1", at: 1)
        try cluster.dmq("group", "reset-offsets", "g", "-t", "t", "--to-earliest", "--execute", at: 1)
        try place("__consumer_offsets", on: [1], cluster)
        let partitions = try #require(ask(cluster, 1, "metadata/topics/t")["partitions"] as? [NSDictionary])
        let lost = try #require(partitions.first { $0["leader"] as? Int == 3 }?["id"] as? Int)
        for number in 0..<3 {
            let written = try ask(cluster, 1, "storage/topics/t/partitions/\(number)", #"{"value":"a"}"#)
            #expect(written["offset"] as? Int == 0, "\(written)")
        }
        #expect(try ask(cluster, 1, "storage/topics/t/records")["missingPartitions"] as? [Int] == [])
        try cluster.wait("the group is loaded", at: 1, "group", "describe", "g") { $0.status == 0 }
        cluster.stop(3)
        let found = try ask(cluster, 1, "storage/topics/t/records?value=a")
        #expect(found["missingPartitions"] as? [Int] == [lost], "\(found)")
        #expect((found["records"] as? [Any])?.count == 2)
        let preview = try ask(cluster, 1, "groups/g/offsets/preview", #"{"to":"LATEST","topic":"t"}"#)
        let missing = (preview["missingPartitions"] as? [NSDictionary])?.map { $0["partition"] as? Int }
        #expect(missing == [lost], "\(preview)")
    }

    @Test("a record whose leader changes after the append is not sent again, and may be written")
    func leaderChange() throws {
        // The paused broker must stay in sync, or the record is committed without it. Any node could report
        // its silence.
        let cluster = try cluster(["broker.session.timeout.ms=60000", "dmq.broker.silence.timeout.ms=0"])
        let path = "storage/topics/t/partitions/0"
        try cluster.dmq("topic", "create", "t", "--replication-factor", "3", at: 1)
        try place("t", on: [1, 2, 3], cluster)
        try ask(cluster, 1, "metadata/reassignments", #"{"topic":"t","partition":0,"replicas":[2,1,3]}"#)
        // The record reaches broker 2, and waits for broker 3.
        try cluster.suspend(3)
        let output = Pipe()
        let writer = Programs.process(
            URL(fileURLWithPath: "/usr/bin/curl"), curl(cluster, 1, path, #"{"value":"only-once"}"#))
        writer.standardOutput = output
        try writer.run()
        let segment = URL(fileURLWithPath: cluster.directory / "data-2/t-0/00000000000000000000.log")
        while writer.isRunning, (try? Data(contentsOf: segment))?.range(of: Data("only-once".utf8)) == nil {
            try ask(cluster, 2, "metadata/topics/t")
        }
        try ask(cluster, 1, "metadata/elections", #"{"topic":"t","partition":0,"type":"PREFERRED"}"#)
        try ask(cluster, 2, "metadata/topics/t?consistency=linearizable")
        cluster.resume(3)
        let answer = String(decoding: output.fileHandleForReading.readDataToEndOfFile(), as: UTF8.self)
        writer.waitUntilExit()
        #expect(answer.contains(#""mayBeWritten":true"#), "\(answer)")
        #expect(try ask(cluster, 1, path, #"{"value":"next"}"#)["offset"] as? Int == 1)
    }
}

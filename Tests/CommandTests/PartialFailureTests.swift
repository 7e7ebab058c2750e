import Foundation
import Testing

/// What commands print while a part of the cluster is down.
@Suite("dmq beside brokers that are down")
struct PartialFailureTests {
    /// Two brokers, each with partitions of topic `t`.
    private func cluster() throws -> ClusterProcesses {
        let cluster = try ClusterProcesses(voters: [1], others: [2])
        try cluster.wait("both brokers are online", at: 1, "broker", "list") {
            $0.text.components(separatedBy: "online").count == 3
        }
        #expect(try cluster.dmq("topic", "create", "t", "-p", "4", "-r", "1", at: 1).status == 0)
        for partition in 0..<4 {
            let written = try Programs.run(
                Programs.built("dmq"), ["produce", "t", "-p", "\(partition)"],
                input: Data("\(partition)\n".utf8),
                environment: ["DMQ_BOOTSTRAP": cluster.address(1)])
            #expect(written.status == 0, "\(written.errors)")
        }
        return cluster
    }

    /// The partitions that broker 2 leads.
    private func partitions(_ cluster: ClusterProcesses) throws -> [Int] {
        let described = try cluster.dmq("topic", "describe", "t", "--json", at: 1).objects()
        let all = try #require(described.first?["partitions"] as? [NSDictionary])
        return all.filter { $0["leader"] as? Int == 2 }.compactMap { $0["partition"] as? Int }
    }

    @Test("everything that can be read is printed, then the partitions that cannot")
    func reading() throws {
        let cluster = try cluster()
        let lost = try partitions(cluster)
        try #require((1...3).contains(lost.count))
        cluster.stop(2)
        let names = lost.map { "t-\($0)" }.joined(separator: ", ")
        for words in [["-e"], ["--last", "1", "-e"]] {
            let read = try Programs.run(
                Programs.built("dmq"), ["consume", "t"] + words,
                environment: ["DMQ_BOOTSTRAP": cluster.address(1)])
            #expect(read.status == 1)
            #expect(read.lines.sorted() == (0..<4).filter { !lost.contains($0) }.map { "\($0)" })
            #expect(read.errors.contains("not available: \(names): ") && read.errors.contains("broker 2"))
        }
        let described = try cluster.dmq("topic", "describe", "t", "--offsets", at: 1)
        #expect(described.status == 1 && described.lines.count == 6, "\(described.text)")
        #expect(described.errors.contains("not available: \(names): "), "\(described.errors)")
        let written = try Programs.run(
            Programs.built("dmq"), ["produce", "t", "-p", "\(lost[0])", "--timeout", "4s"],
            input: Data("x\n".utf8),
            environment: ["DMQ_BOOTSTRAP": cluster.address(1)])
        #expect(written.status == 1)
        #expect(written.errors.contains("records to t-\(lost[0]) were not acknowledged within 4000 ms"))
        #expect(written.errors.contains("broker 2"), "\(written.errors)")
        // A drain of the broker only shows moves that are possible.
        try cluster.wait("broker 2 is offline", at: 1, "broker", "list") { $0.text.contains("offline") }
        let drained = try cluster.dmq("broker", "drain", "2", "--dry-run", at: 1)
        #expect(drained.status == 1 && drained.text.isEmpty, "\(drained.text)")
        #expect(drained.errors.contains("without a leader nothing can be copied of \(names)"))
    }

    @Test("a wrong address is reported at once, and again when the time is over")
    func noBroker() throws {
        let port = try Ports.reserve()
        let address = "127.0.0.1:\(port)"
        let found = try Programs.run(
            Programs.built("dmq"), ["topic", "list", "--timeout", "300ms", "-b", address])
        let lines = found.errors.split(separator: "\n")
        #expect(found.status == 1 && lines.count == 2, "\(found.errors)")
        #expect(lines.first?.hasPrefix("dmq: no broker can be reached: \(address): ") == true)
        #expect(lines.first?.hasSuffix("trying again for 300ms") == true)
    }

    @Test("cluster health is asked of a node that is connected to the others")
    func cutOff() throws {
        let directory = TemporaryDirectory()
        let cluster = try ClusterProcesses(
            voters: [1, 2, 3], settings: { ["dmq.isolation.file=\(directory / "isolation-\($0)")"] })
        try cluster.waitForBrokers(3, at: 1)
        try cluster.wait("all is well", at: 1, "cluster", "health") { $0.status == 0 }
        func isolate(_ id: Int, from others: String) throws {
            try Data(others.utf8).write(to: URL(fileURLWithPath: directory / "isolation-\(id)"))
        }
        try isolate(3, from: "1 2")
        for id in [1, 2] { try isolate(id, from: "3") }
        // Node 3 is asked first, and knows no leader any more after some time.
        try cluster.wait("node 3 is missed", at: 3, "cluster", "health") {
            $0.status == 1 && $0.text.contains("3 voters") && !$0.text.contains("no leader")
                && $0.text.contains("voter 3 does not follow the metadata")
        }
    }
}

import DMQClient
import Foundation
import Testing

@Suite("The command line and the REST interface agree")
struct AgreementTests {
    private func ask(_ address: String, _ path: String, _ body: String? = nil) throws -> NSDictionary {
        let arguments =
            ["-s", "-m", "60", "http://\(address)/api/v1/\(path)"] + (body.map { ["-d", $0] } ?? [])
        let found = try Programs.run(URL(fileURLWithPath: "/usr/bin/curl"), arguments)
        return try #require(try found.objects().first, "\(path): \(found.errors)")
    }

    /// A number in the first object of a list.
    private func first(_ field: String, of list: String, _ object: NSDictionary?) -> Int? {
        (object?[list] as? [NSDictionary])?.first?[field] as? Int
    }

    @Test("lag and the latest offset include the records of an open transaction, as in Kafka's tools")
    func openTransaction() async throws {
        let broker = try BrokerProcess()
        try broker.dmq("topic", "create", "t", "--partitions", "1")
        try broker.dmq("group", "reset-offsets", "g", "-t", "t", "--to-earliest", "--execute")
        let client = try Client(ClientConfiguration(bootstrapServers: [broker.address]))
        var configuration = ProducerConfiguration()
        configuration.transactionalID = "writer"
        let producer = try Producer(client, configuration)
        try await producer.withTransaction { _ in
            try await producer.send("a", to: .text("t"))
            let described = try broker.dmq("group", "describe", "g", "--json").objects().first
            #expect(first("lag", of: "offsets", described) == 1)
            #expect(try ask(broker.address, "groups/g")["totalLag"] as? Int == 1)
            #expect(try ask(broker.address, "lag/g")["totalLag"] as? Int == 1)
            #expect(first("totalLag", of: "groups", try ask(broker.address, "lag")) == 1)
            let reset = try broker.dmq("group", "reset-offsets", "g", "--to-latest", "--json").objects()
            #expect(reset.first?["to"] as? Int == 1)
            let preview = try ask(broker.address, "groups/g/offsets/preview", #"{"to":"LATEST"}"#)
            #expect(first("to", of: "changes", preview) == 1)
        }
        try await producer.close()
        await client.close()
    }

    @Test("questions about other brokers cause no rejections at any broker")
    func noRejections() throws {
        let cluster = try ClusterProcesses(voters: [1])
        for id in 2...3 { try cluster.join(id, knowing: [1]) }
        try cluster.waitForBrokers(3, at: 1)
        #expect(try cluster.dmq("topic", "create", "t", "--replicas", "3", at: 1).status == 0)
        #expect((try ask(cluster.address(1), "overview")["directories"] as? [Any])?.count == 3)
        #expect(try ask(cluster.address(1), "metadata/brokers/2/settings")["settings"] != nil)
        for id in 2...3 {
            let rejections = try ask(cluster.address(id), "rejections")["rejections"] as? [NSDictionary]
            // The wait for the brokers may have asked this one during its start.
            let later = rejections?.filter { !"\($0)".contains("the node is starting") }
            #expect(later == [], "broker \(id)")
        }
    }

    @Test("the log directory of another broker is full when less than its reserve is free")
    func fullDirectory() throws {
        let cluster = try ClusterProcesses(voters: [1])
        try cluster.join(2, knowing: [1], ["dmq.disk.reserve.bytes=\(1 << 60)"])
        try cluster.wait("broker 2 is full", at: 1, "cluster", "health") {
            $0.text.contains("of broker 2 is full") && !$0.text.contains("offline")
        }
        let problems = try ask(cluster.address(1), "overview")["problems"] as? [NSDictionary] ?? []
        let errors = problems.filter { $0["severity"] as? String == "ERROR" }.compactMap {
            $0["message"] as? String
        }
        #expect(
            errors.map { $0.hasSuffix("of broker 2 is full and accepts no records.") } == [true],
            "\(problems)")
    }
}

import Base
import KafkaProtocol
import RecordFormat
import SimulationSeeds
import Testing

@testable import Coordinators

@Suite struct PatternPermissionTests {
    @Test("neither a forbidden topic nor a new coordinator causes a rebalance", arguments: [false, true])
    func undisturbed(isMixed: Bool) throws {
        let node = try GroupNode(topics: ["open": 2, "secret": 2])
        var clients = [ConsumerClient("a"), ConsumerClient("b")]
        clients[0].forbidden = ["secret", "later"]
        clients[1].forbidden = isMixed ? ["later"] : ["secret", "later"]
        for index in 0..<2 { try clients[index].enter(node, topics: nil, pattern: ".*") }
        for step in 0..<8 { try clients[step % 2].beat(node) }
        #expect(clients.map(\.owned.count) == (isMixed ? [2, 2] : [1, 1]))
        let recordCount = node.log.records.count
        node.setTopic("later", 2)
        for index in 0..<2 { try clients[index].beat(node) }
        try node.crash()
        for index in 0..<2 { try clients[index].beat(node) }
        #expect(node.log.records.count == recordCount)
    }

    @Test("an expression that has become too costly for a new coordinator keeps its topics, and gains more")
    func costlyAfterReload() throws {
        let node = try GroupNode(topics: ["topic": 2])
        var client = ConsumerClient("a")
        try client.enter(node, topics: nil, pattern: "t.*")
        try node.crash()
        node.machine.patternCostLimit = 1
        let other = node.ask(.enter("b", topics: nil, pattern: "to.*"))
        #expect(other.beat?.errorCode == .invalidRegularExpression)
        try client.beat(node)
        #expect(client.owned.count == 2)
        node.setTopic("third", 1)
        try client.beat(node)
        #expect(client.owned.count == 3)
    }

    @Test(
        "members get exactly the permitted topics while ACLs, topics and coordinators change",
        arguments: Seeds.range(10))
    func changes(seed: UInt64) throws {
        var random = SeededGenerator(seed: seed)
        var settings = GroupSettings()
        if seed % 2 == 0 { settings.promptConsumerCount = 0 }
        let node = try GroupNode(settings)
        let names = ["x", "y", "z"]
        var clients = ["a", "b", "c"].map { ConsumerClient($0) }
        for index in 0..<3 { try clients[index].enter(node, topics: nil, pattern: ".*") }
        func beat(_ index: Int) throws {
            let before = clients[index].owned
            try clients[index].beat(node)
            let gained = clients[index].owned.subtracting(before)
            try #require(clients[index].forbidden.allSatisfy { gained.topics[node.topics.id($0)] == nil })
        }
        for _ in 0..<20 {
            for _ in 0..<12 {
                let index = Int(random.next() % 3)
                node.log.refusal = random.chance(1, in: 8) ? .unavailable : nil
                switch random.next() % 8 {
                case 0: try node.crash()
                case 1: node.setTopic(names[index], random.chance(1, in: 3) ? 0 : 2)
                case 2, 3:
                    clients[index].forbidden = names.filter { _ in random.chance(2, in: 3) }
                    node.machine.permissionsChanged()
                default: try beat(index)
                }
            }
            node.log.refusal = nil
            for step in 0..<15 {
                node.advance(milliseconds: 10)
                try beat(step % 3)
            }
            for name in node.topics.topicNames {
                let held = clients.flatMap { $0.owned.topics[node.topics.id(name)] ?? [] }
                let readers = clients.filter { !$0.forbidden.contains(name) }
                try #require(held.sorted() == (readers.isEmpty ? [] : [0, 1]))
                try #require(
                    readers.flatMap { $0.owned.topics[node.topics.id(name)] ?? [] }.count == held.count)
            }
        }
    }
}

import KafkaProtocol
import SimulationSeeds
import Testing

@testable import Coordinators

@Suite struct RetentionTests {
    private static let day: Int64 = 24 * 3_600_000

    @Test(
        "an offset outlasts its last use by the retention time, and a group that has ended goes",
        arguments: RetentionSimulation.Kind.allCases, Seeds.range(debug: 2, release: 8, cost: 2))
    func quietTopics(kind: RetentionSimulation.Kind, seed: UInt64) throws {
        let simulation = try RetentionSimulation(kind, seed: seed)
        try simulation.run(stepCount: 1_000)
        #expect(simulation.faults == [])
        // Not every seed meets every kind of event. The default seeds must.
        if Seeds.requestedCount == nil { #expect(simulation.latePauseCount > 0) }
    }

    /// A consumer group, eight days after its commits. Members `a` and `b` read the topics of those names.
    private func quietGroup() throws -> GroupNode {
        var settings = GroupSettings()
        settings.consumerSession = 30 * Self.day
        let node = try GroupNode(settings, topics: ["a": 1, "b": 1])
        node.ask(.commit([("a", 0, 5), ("b", 0, 5)]))
        for name in ["a", "b"] { node.ask(.enter(name, topics: [name])) }
        node.advance(milliseconds: 8 * Self.day)
        return node
    }

    @Test("a group with members keeps the old offset of a topic for an hour after its reader has left")
    func lastReader() throws {
        let node = try quietGroup()
        node.ask(.beat("b", -1))
        node.advance(milliseconds: 3_599_000)
        #expect(try node.offset("b", 0) == 5)
        node.advance(milliseconds: 601_000)
        #expect(try [node.offset("a", 0), node.offset("b", 0)] == [5, -1])
    }

    @Test("retention begins with the last member's removal, also if a crash has lost the epoch after it")
    func lostEpoch() throws {
        let node = try quietGroup()
        node.ask(.beat("a", -1))
        node.advance(milliseconds: 1_800_000)
        node.commitsAtOnce = false
        node.ask(.beat("b", -1))
        let epoch = try node.log.decoded().lastIndex {
            if case .consumer(.group) = $0 { true } else { false }
        }
        node.log.truncate(to: try #require(epoch))
        node.commitsAtOnce = true
        try node.crash()
        node.advance(milliseconds: 7 * Self.day - 1)
        #expect(try node.offset("b", 0) == 5)
        node.advance(milliseconds: 600_001)
        #expect(node.machine.groupCount == 0)
    }

    @Test("an offset that is set in an empty group is kept for the whole retention time")
    func reset() throws {
        let node = try GroupNode()
        node.ask(.commit([("topic", 0, 5)]))
        node.ask(.leave([(try node.stableGroup(1)[0], nil)]))
        node.advance(milliseconds: 6 * Self.day)
        node.ask(.commit([("topic", 0, 3)]))
        node.advance(milliseconds: 6 * Self.day)
        #expect(try node.offset("topic", 0) == 3)
    }
}

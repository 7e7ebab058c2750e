import KafkaProtocol
import RecordFormat
import Testing

@testable import Coordinators

@Suite struct OldConnectionTests {
    /// A time before the coordinator was loaded.
    private static let old: Int64 = -1

    @Test("a late report that equals the confirmation frees no task", arguments: [false, true])
    func lateReport(afterFailover: Bool) throws {
        let node = try GroupNode.forStreams()
        let (a, b) = (StreamsThread("a", node), StreamsThread("b", node))
        for thread in [a, a, b] { thread.beat() }
        a.beat(losesResponse: true)
        if afterFailover { try node.crash() }
        for connection in Self.old - 20...Self.old {
            let past = StreamsThread("a", node)
            past.epoch = a.epoch
            past.running = try #require(node.streams?.members["a"]?.current.assigned)
            past.caller.connectionTime = connection
            #expect(past.beat().errorCode == .none)
        }
        b.beat()
        #expect(a.active.count == 4 && b.active.isEmpty)
        node.converge(a, b)
        #expect(a.active.count == 2 && b.active.count == 2)
    }

    @Test("a member that reports only changes releases tasks on any of its connections", arguments: 1...4)
    func pool(size: Int64) throws {
        let node = try GroupNode.forStreams()
        let (a, b) = (StreamsThread("a", node), StreamsThread("b", node))
        for thread in [a, a, b, a] { thread.beat() }
        for turn in 0...size {
            a.caller.connectionTime = Self.old - turn % size
            a.beat()
        }
        b.beat()
        #expect(a.active.count == 2 && b.active.count == 2)
        #expect(a.beat().activeTasks == nil)
    }

    @Test("a confirmation is asked for again if its old connection closes")
    func closedConnection() throws {
        let node = try GroupNode.forStreams()
        let (a, b) = (StreamsThread("a", node), StreamsThread("b", node))
        a.caller.connectionTime = Self.old
        a.beat()
        #expect(a.beat().activeTasks == nil, "the connection of the join is not old")
        for thread in [b, a] { thread.beat() }
        try node.crash()
        a.beat()
        a.caller.connectionTime = .max
        #expect(a.beat().errorCode == .coordinatorLoadInProgress)
        for thread in [a, b] { thread.beat() }
        #expect(a.active.count == 2 && b.active.count == 2)
    }

    @Test("a consumer hears of a revocation however many responses are lost")
    func lostResponses() throws {
        let node = try GroupNode(topics: ["topic": 2])
        var (a, b) = (ConsumerClient("a"), ConsumerClient("b"))
        try a.enter(node)
        try b.enter(node)
        for _ in 0..<3 { node.ask(.beat("a", a.epoch, owned: a.owned)) }
        try a.beat(node)
        #expect(a.owned.count == 1)
    }

    @Test("a consumer's report counts once its old connection is used again", arguments: [false, true])
    func consumer(afterFailover: Bool) throws {
        let node = try GroupNode(topics: ["topic": 2])
        var (a, b) = (ConsumerClient("a"), ConsumerClient("b"))
        try a.enter(node)
        try b.enter(node)
        try a.beat(node)
        if afterFailover { try node.crash() }
        for (owned, freedCount) in [(a.owned, 0), (nil, 1)] {
            if case .consumerHeartbeat(let body, var caller) = GroupRequest.beat("a", a.epoch, owned: owned) {
                caller.connectionTime = Self.old
                node.ask(.consumerHeartbeat(body, caller))
            }
            try b.beat(node)
            #expect(b.owned.count == freedCount)
        }
    }
}

import KafkaProtocol
import RecordFormat
import Testing

@testable import Coordinators

@Suite struct LateHeartbeatTests {
    @Test("a late join frees no partition of a member in its first epoch", arguments: [false, true])
    func consumerJoin(isRevoking: Bool) throws {
        let node = try GroupNode(topics: ["topic": 2])
        var (a, b) = (ConsumerClient("a"), ConsumerClient("b"))
        try a.enter(node)
        try a.beat(node)
        try b.enter(node)
        if isRevoking { node.ask(.beat("a", a.epoch)) }
        node.ask(.enter("a"))
        try b.beat(node)
        #expect(a.owned.count == 2 && b.owned.isEmpty)
        for _ in 0..<2 { try a.beat(node) }
        try b.beat(node)
        #expect(a.owned.count == 1 && b.owned.count == 1)
    }

    @Test("a heartbeat of the previous epoch frees partitions only if it can be the member's latest")
    func consumerHeartbeat() throws {
        for isLate in [false, true] {
            let node = try GroupNode(topics: [:])
            var (a, b) = (ConsumerClient("a"), ConsumerClient("b"))
            try a.enter(node)
            let old = GroupRequest.beat("a", a.epoch, owned: a.owned)
            node.setTopic("topic", 2)
            try a.beat(node)
            if isLate { try a.beat(node) }
            try b.enter(node)
            node.ask(old)
            try b.beat(node)
            #expect(b.owned.count == (isLate ? 0 : 1))
        }
    }

    @Test("a report without any task frees none while the member keeps some", arguments: [0, 2], 0..<3)
    func smallerReport(epoch: Int32, progress: Int) throws {
        let node = try GroupNode.forStreams()
        let (a, b) = (StreamsThread("a", node), StreamsThread("b", node))
        for thread in [a, a, b] { thread.beat() }
        if progress > 0 { a.beat(losesResponse: true) }
        if progress > 1 { try node.crash() }
        let past = StreamsThread("a", node)
        past.epoch = epoch
        #expect(past.beat().errorCode == .none)
        b.beat()
        #expect(a.active.count == 4 && b.active.isEmpty)
        node.converge(a, b)
        #expect(a.active.count == 2 && b.active.count == 2)
    }

    @Test("a member that loses all tasks releases them with the heartbeat after its join")
    func streamsJoin() throws {
        let node = try GroupNode.forStreams()
        node.converge(StreamsThread("a", node))
        node.setTopic("in", 0)
        let again = StreamsThread("a", node)
        again.beat()
        #expect(node.streams?.members["a"]?.current.revoking.count == 4)
        again.beat()
        #expect(node.streams?.members["a"]?.current.state == .stable)
    }

    @Test("a member that joins again and reports only changes releases its last partition")
    func emptyAssignment() throws {
        let node = try GroupNode(topics: ["topic": 1])
        var b = ConsumerClient("b")
        try b.enter(node)
        try b.beat(node)
        node.ask(.enter("a", assignor: "range"))
        try b.enter(node)
        var reported = PartitionSet()
        for _ in 0..<3 where b.owned != reported {
            reported = b.owned
            try b.beat(node)
        }
        #expect(b.owned.isEmpty && node.ask(.beat("a", 3)).beat?.partitions?.count == 1)
    }
}

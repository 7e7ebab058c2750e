import KafkaProtocol
import RecordFormat
import Testing

@testable import Coordinators

/// A consumer whose program subscribes, unsubscribes and subscribes again while requests and their answers
/// are on the way. Follows librdkafka's `rdkafka_cgrp.c`, including that it may take itself for a member in a
/// steady state after it has left: then it joins with a heartbeat that says only what has changed.
private struct HastyConsumer {
    enum Step: CaseIterable { case program, heartbeat, answer }

    private enum Answer {
        case heartbeat(ConsumerGroupHeartbeatResponse)
        case leave
    }

    let node: GroupNode
    let staysSteady: Bool
    /// What the program will do yet.
    private var program: [[String]?] = [["topic"], nil, ["topic"]]
    private var subscription: [String]?
    private var epoch: Int32 = 0
    private var isJoined = false
    private var isSteady = false
    private var hasNewSubscription = false
    private var owesAssignment = false
    private(set) var owned = PartitionSet()
    private var answers: [Answer] = []
    private var awaitsHeartbeat = false
    private var awaitsLeave = false
    private(set) var fatalError: ErrorCode?

    init(_ node: GroupNode, staysSteady: Bool) {
        self.node = node
        self.staysSteady = staysSteady
    }

    /// - Returns: false when the step is not possible now.
    mutating func performStep(_ step: Step) -> Bool {
        switch step {
        case .program:
            if program.isEmpty { return false }
            subscribe(program.removeFirst())
        case .heartbeat:
            guard subscription != nil, !awaitsHeartbeat, !awaitsLeave, fatalError == nil else { return false }
            beat()
        case .answer:
            if answers.isEmpty { return false }
            receive(answers.removeFirst())
        }
        return true
    }

    private mutating func subscribe(_ topics: [String]?) {
        subscription = topics
        hasNewSubscription = topics != nil
        guard topics == nil, isJoined || awaitsHeartbeat, !awaitsLeave else { return }
        node.ask(.beat("a", -1))
        answers.append(.leave)
        awaitsLeave = true
        isJoined = false
    }

    private mutating func beat() {
        let isWhole = !isSteady
        let request = GroupRequest.beat(
            "a", epoch, owned: isWhole || owesAssignment ? owned : nil,
            topics: isWhole || hasNewSubscription ? subscription : nil, rebalance: isWhole ? 60_000 : -1)
        hasNewSubscription = false
        awaitsHeartbeat = true
        if let response = node.ask(request).beat { answers.append(.heartbeat(response)) }
    }

    private mutating func receive(_ answer: Answer) {
        guard case .heartbeat(let response) = answer else {
            awaitsLeave = false
            begin()
            // Which it was, and not whether it is a member.
            isSteady = staysSteady
            hasNewSubscription = false
            return
        }
        awaitsHeartbeat = false
        switch response.errorCode {
        case .none:
            epoch = response.memberEpoch
            if awaitsLeave { return }
            (isJoined, isSteady) = (true, true)
            owesAssignment = response.assignment != nil
            if let partitions = response.partitions { owned = partitions }
        case .unknownMemberID, .fencedMemberEpoch: if !awaitsLeave { begin() }
        default: if !awaitsLeave { fatalError = response.errorCode }
        }
    }

    private mutating func begin() {
        (epoch, owned, isJoined, isSteady, owesAssignment) = (0, PartitionSet(), false, false, false)
    }
}

@Suite("Heartbeats of a consumer that changes its mind")
struct HeartbeatOrderTests {
    /// Calls `body` with each order of so many steps that is possible.
    private func explore(
        _ steps: [HastyConsumer.Step], _ count: Int, staysSteady: Bool, _ body: (HastyConsumer) -> Void
    ) throws {
        let node = try GroupNode(GroupSettings(), topics: ["topic": 3])
        var consumer = HastyConsumer(node, staysSteady: staysSteady)
        for step in steps where !consumer.performStep(step) { return }
        if steps.count == count { return body(consumer) }
        for step in HastyConsumer.Step.allCases {
            try explore(steps + [step], count, staysSteady: staysSteady, body)
        }
    }

    @Test("it has all partitions in the end, whatever the order", arguments: [false, true])
    func allOrders(staysSteady: Bool) throws {
        var orders = 0
        var failures: Set<String> = []
        try explore([], 11, staysSteady: staysSteady) { consumer in
            var consumer = consumer
            orders += 1
            for _ in 0..<20 { for step in HastyConsumer.Step.allCases { _ = consumer.performStep(step) } }
            if consumer.owned.count != 3 {
                failures.insert("\(consumer.fatalError, default: "no partitions")")
            }
        }
        #expect(orders > 20)
        #expect(failures == [])
    }

    @Test("a heartbeat that joins without saying what a new member has to say is fenced, and not invalid")
    func partialJoin() throws {
        let node = try GroupNode(GroupSettings(), topics: ["topic": 3])
        #expect(node.ask(.beat("a", 0, topics: ["topic"])).beat?.errorCode == .fencedMemberEpoch)
        #expect(node.ask(.beat("a", 0)).beat?.errorCode == .fencedMemberEpoch)
        #expect(node.machine.groupCount == 0)
        #expect(node.ask(.enter("a")).beat?.partitions?.count == 3)
    }
}

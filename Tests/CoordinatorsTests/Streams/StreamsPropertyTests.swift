import Base
import KafkaProtocol
import RecordFormat
import SimulationSeeds
import Testing

@testable import Coordinators

extension StickyTaskAssignor {
    /// The assignment for members that have no stores.
    fileprivate static func assign(
        _ plan: TopologyPlan, to members: [StreamsGroupMemberMetadataValue], previous: [TaskSet],
        _ settings: StreamsGroupSettings
    ) -> [TaskSet] {
        assign(plan, to: members, previous: previous, stores: StoreMap(memberCount: members.count), settings)
    }
}

@Suite struct StreamsPropertyTests {
    @Test(
        "no task is active twice or twice in a process, and the log restores the group",
        arguments: Seeds.range(debug: 4, release: 20, cost: 1))
    func history(seed: UInt64) throws {
        var random = SeededGenerator(seed: seed)
        let node = try GroupNode.forStreams(partitions: 5)
        node.topics.streams.assignmentInterval = 1_000
        node.topics.streams.taskOffsetInterval = 5_000
        node.ask(.commit([("in", 0, 7)]))
        // The group is so old that its epochs wrap during the run.
        let old = Int32.max - Int32(seed * 7 % 30)
        try node.log.plant(GroupRecord.streams("group", .group(.init(epoch: old))), node.time)
        try node.log.plant(GroupRecord.streams("group", .targetEpoch(.init(assignmentEpoch: old))), node.time)
        try node.crash()
        let threads = (0..<6).map {
            StreamsThread("m\($0)", node, process: "p\($0 / 2)", instance: $0 < 2 ? "i\($0)" : nil)
        }
        for step in 0..<600 {
            let thread = threads[Int.random(in: threads.indices, using: &random)]
            node.log.refusal = Int.random(in: 0..<20, using: &random) == 0 ? .tooLarge : nil
            switch Int.random(in: 0..<40, using: &random) {
            case 0: thread.leave()
            case 1, 2:
                thread.leave(epoch: thread.join.instanceID == nil ? -1 : -2)
                thread.join.memberID = "n\(step)"
                thread.join.processID = "p\(step % 3)"
            case 3: (thread.epoch, thread.running) = (0, [])
            case 4: node.topics.streams.standbyCount = step % 3
            case 5: node.setTopic("log", step % 4 == 0 ? 0 : 5)
            case 6:
                try compareReplays(node)
                try node.crash()
            case 7...10: node.advance(milliseconds: .random(in: 0...9_000, using: &random))
            case let choice: thread.beat(losesResponse: choice < 15)
            }
            // A removed member may still run its tasks, but cannot commit.
            let members = threads.filter { node.streams?.members[$0.join.memberID] != nil }
            let active = members.flatMap(\.active)
            try #require(Set(active).count == active.count, "step \(step)")
            for process in Dictionary(grouping: members, by: \.join.processID).values {
                let tasks = process.flatMap(\.running).map(\.task)
                try #require(Set(tasks).count == tasks.count, "step \(step)")
            }
        }
        node.log.refusal = nil
        node.setTopic("log", 5)
        for _ in 0..<40 {
            node.advance(milliseconds: 5_000)
            for thread in threads { thread.beat() }
        }
        #expect(node.streams?.state == .stable && threads.flatMap(\.active).count == 10)
        for thread in threads { #expect(thread.running == node.streams?.targets[thread.join.memberID]) }
        try compareReplays(node)
    }

    private func compareReplays(_ node: GroupNode) throws {
        var keys: Set<[UInt8]> = []
        let latest = node.log.records.reversed().filter { keys.insert($0.key).inserted }.reversed()
        for records in [node.log.records, Array(latest), latest.filter { $0.value != nil }] {
            let log = MemoryLog()
            _ = try log.append(records, .plain, at: Timestamp(0))
            let machine = try GroupMachine.replaying(log, node.settings, node.topics)
            let group = machine.streamsGroups["group"]
            #expect(machine.groupCount == 1 && group?.topology?.value == node.streams?.topology?.value)
            #expect(group?.members == node.streams?.members && group?.targets == node.streams?.targets)
            #expect(
                group?.state == node.streams?.state && group?.staticMembers == node.streams?.staticMembers)
        }
    }

    @Test(
        "assignments are complete, even and sticky, with standbys elsewhere",
        arguments: Seeds.range(debug: 20, release: 100, cost: 1))
    func assignments(seed: UInt64) throws {
        var random = SeededGenerator(seed: seed)
        func pick(_ range: ClosedRange<Int>) -> Int { .random(in: range, using: &random) }
        let (count, rackCount, processCount) = (pick(1...40), seed % 5 == 0 ? 30 : pick(1...4), pick(1...30))
        let plan = TopologyPlan(
            StreamsTopology(.counting), try GroupNode.forStreams(partitions: Int32(count)).topics)
        var settings = StreamsGroupSettings()
        settings.standbyCount = pick(0...2)
        settings.rackTags = seed % 2 == 0 ? ["zone"] : []
        var members: [StreamsGroupMemberMetadataValue] = []
        var previous: [TaskSet] = []
        for _ in 0..<pick(1...40) {
            let process = pick(1...processCount)
            let rack = "\(process % rackCount)"
            members.append(
                .init(
                    rackID: seed % 2 == 0 ? nil : rack, processID: "\(process)",
                    clientTags: [.init(key: "zone", value: rack)]))
            let next = StickyTaskAssignor.assign(plan, to: members, previous: previous + [[]], settings)
            let active = next.map { $0.filter { $0.role == .active } }
            let share = 2 * count / members.count
            #expect(active.allSatisfy { (share...share + 1).contains($0.count) })
            #expect(Set(active.joined()).count == 2 * count)
            let moved: Int = zip(active, previous + [[]]).reduce(0) { $0 + $1.0.subtracting($1.1).count }
            #expect(moved <= share + 1)
            var holders: [StreamsTask: [StreamsGroupMemberMetadataValue]] = [:]
            for (member, tasks) in zip(members, next) {
                for one in tasks { holders[one.task, default: []].append(member) }
            }
            let (processes, racks) = (
                Set(members.map(\.processID)), Set(members.map { $0.clientTags[0].value })
            )
            for (task, own) in holders {
                let copies =
                    task.subtopology.text == "0" ? 1 : min(settings.standbyCount + 1, processes.count)
                try #require(own.count == copies && Set(own.map(\.processID)).count == copies)
                try #require(Set(own.map { $0.clientTags[0].value }).count == min(copies, racks.count))
            }
            previous = next
        }
    }

    @Test("a new process gets its share of standbys if each task has two")
    func newProcess() throws {
        let plan = TopologyPlan(StreamsTopology(.counting), try GroupNode.forStreams(partitions: 350).topics)
        var settings = StreamsGroupSettings()
        settings.standbyCount = 2
        var tasks = [TaskSet](repeating: [], count: 5)
        for count in [6, 7] {
            let members = (0..<count).map { StreamsGroupMemberMetadataValue(processID: "\($0)") }
            tasks = StickyTaskAssignor.assign(plan, to: members, previous: tasks + [[]], settings)
        }
        let standbys = tasks[6].filter { $0.role == .standby }
        #expect(standbys.count >= 95)
    }

    @Test("the tasks of a lost process go to their standbys")
    func failover() throws {
        let node = try GroupNode.forStreams(partitions: 3)
        node.topics.streams.standbyCount = 1
        let all = ["a", "b", "c"].map { StreamsThread($0, node) }
        node.converge(all[0], all[1], all[2])
        let before = all.map { $0.running.map(\.task) }
        all[2].leave()
        node.converge(all[0], all[1])
        for (thread, known) in zip(all, before) {
            #expect(thread.active.allSatisfy { $0.subtopology.text == "0" || known.contains($0) })
        }
    }

    @Test("members that start together take their tasks in turn")
    func turns() throws {
        let plan = TopologyPlan(StreamsTopology(.counting), try GroupNode.forStreams().topics)
        let member = StreamsGroupMemberMetadataValue(processID: "p")
        let tasks = StickyTaskAssignor.assign(
            plan, to: [member, member], previous: [[], []], StreamsGroupSettings())
        #expect(tasks[0].map(\.task.partition) == [0, 0] && tasks[1].map(\.task.partition) == [1, 1])
    }
}

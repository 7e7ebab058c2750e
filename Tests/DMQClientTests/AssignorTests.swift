import Base
import RecordFormat
import Testing

@testable import DMQClient

@Suite("Assignors of classic groups")
struct AssignorTests {
    private func member(_ id: String, instance: String? = nil, _ topics: String...) -> GroupSubscriber {
        GroupSubscriber(id: id, instanceID: instance, topics: NameSet(topics))
    }

    private func places(_ texts: String...) -> Set<TopicPartition> {
        Set(texts.map { TopicPartition(topic: String($0.prefix(1)), partition: Int32($0.dropFirst()) ?? -1) })
    }

    @Test("range divides the partitions of each topic as Kafka does")
    func ranges() {
        let assigned = RangeAssignor.assign(
            [member("b", "x", "y"), member("a", "x"), member("c", "y", "gone")], ["x": 5, "y": 1])
        #expect(assigned == ["a": places("x0", "x1", "x2"), "b": places("x3", "x4", "y0"), "c": []])
        // Static members come first, by their instance IDs.
        let mixed = [member("a", "x"), member("b", instance: "2", "x"), member("c", instance: "1", "x")]
        #expect(
            RangeAssignor.assign(mixed, ["x": 3]) == [
                "c": places("x0"), "b": places("x1"), "a": places("x2"),
            ])
    }

    @Test("roundrobin deals out the partitions of all topics, as Kafka does")
    func roundRobin() {
        // The examples in the documentation of Kafka's RoundRobinAssignor.
        let equal = [member("C0", "a", "b"), member("C1", "a", "b")]
        #expect(
            RoundRobinAssignor.assign(equal, ["a": 3, "b": 3])
                == ["C0": places("a0", "a2", "b1"), "C1": places("a1", "b0", "b2")])
        let different = [member("C0", "a"), member("C1", "a", "b"), member("C2", "a", "b", "c")]
        #expect(
            RoundRobinAssignor.assign(different, ["a": 1, "b": 2, "c": 3])
                == ["C0": places("a0"), "C1": places("b0"), "C2": places("b1", "c0", "c1", "c2")])
    }

    @Test("sticky leaves as many partitions as possible with their members")
    func sticky() {
        var members = ["a", "b", "c"].map { member($0, "x") }
        var assigned = StickyAssignor.assign(members, ["x": 7])
        #expect(assigned.values.map(\.count).sorted() == [2, 2, 3])
        func keep() {
            for index in members.indices { members[index].owned = assigned[members[index].id] ?? [] }
        }
        keep()
        #expect(StickyAssignor.assign(members, ["x": 7]) == assigned)
        // A member leaves: the others keep what they have.
        let before = assigned
        members.removeLast()
        assigned = StickyAssignor.assign(members, ["x": 7])
        #expect(assigned.values.map(\.count).sorted() == [3, 4])
        #expect(members.allSatisfy { before[$0.id]!.isSubset(of: assigned[$0.id]!) })
        // Another one comes: it gets two, and no other partition moves.
        keep()
        members.append(member("d", "x"))
        let after = StickyAssignor.assign(members, ["x": 7])
        #expect(after["d"]?.count == 2)
        #expect(["a", "b"].allSatisfy { after[$0]!.isSubset(of: assigned[$0]!) })
    }

    @Test(
        "of two members with the same partition, the one of the later generation keeps it",
        arguments: [(Int32(4), Int32(5)), (Int32.max, Int32(1))])
    func claims(earlier: Int32, later: Int32) {
        var (old, new) = (member("a", "x"), member("b", "x"))
        (old.owned, old.generation) = (places("x0", "x1"), earlier)
        (new.owned, new.generation) = (places("x0"), later)
        #expect(StickyAssignor.assign([old, new], ["x": 2]) == ["a": places("x1"), "b": places("x0")])
    }

    @Test("cooperative-sticky assigns a partition only after its member has released it")
    func cooperative() {
        var (old, new) = (member("a", "x"), member("b", "x"))
        old.owned = places("x0", "x1", "x2", "x3")
        let first = PartitionAssignor.cooperativeSticky.assign([old, new], ["x": 4])
        #expect(first["a"]?.count == 2)
        #expect(first["b"] == [])
        old.owned = first["a"] ?? []
        let second = PartitionAssignor.cooperativeSticky.assign([old, new], ["x": 4])
        #expect(second == ["a": old.owned, "b": places("x0", "x1", "x2", "x3").subtracting(old.owned)])
        new.owned = second["b"] ?? []
        #expect(PartitionAssignor.cooperativeSticky.assign([old, new], ["x": 4]) == second)
    }

    @Test("every partition has exactly one member, and no move would make the numbers more equal")
    func coverage() {
        for seed in 1...200 as ClosedRange<UInt64> {
            var generator = SeededGenerator(seed: seed)
            func draw(_ limit: UInt64) -> Int { Int(generator.next() % limit) }
            let topics = (0...draw(4)).map { "t\($0)" }
            let counts = NameDictionary(uniqueKeysWithValues: topics.map { ($0, draw(12)) })
            let members = (0...draw(6)).map { number in
                var member = GroupSubscriber(
                    id: "m\(number)", topics: NameSet(topics.filter { _ in draw(3) > 0 }))
                for topic in topics where draw(2) == 0 {
                    member.owned.insert(TopicPartition(topic: topic, partition: Int32(draw(14))))
                }
                member.generation = Int32(draw(3))
                return member
            }
            let read = counts.filter { topic, _ in members.contains { $0.topics.contains(topic) } }
            for assignor in PartitionAssignor.allCases where assignor != .cooperativeSticky {
                let assigned = assignor.assign(members, counts)
                let all = assigned.values.flatMap { $0 }
                #expect(all.count == read.values.reduce(0, +), "seed \(seed), \(assignor)")
                #expect(Set(all).count == all.count, "seed \(seed), \(assignor)")
                for member in members {
                    #expect(assigned[member.id]?.allSatisfy { member.topics.contains($0.topic) } == true)
                }
            }
            let sticky = StickyAssignor.assign(members, counts)
            for member in members {
                for other in members where sticky[other.id]!.count > sticky[member.id]!.count + 1 {
                    #expect(!sticky[other.id]!.contains { member.topics.contains($0.topic) }, "seed \(seed)")
                }
            }
        }
    }

    @Test("the user data of sticky members has the bytes of Kafka's Java client")
    func userData() {
        let bytes: [UInt8] =
            [0, 0, 0, 1, 0, 2, 0x61, 0x62, 0, 0, 0, 2, 0, 0, 0, 0, 0, 0, 0, 3, 0, 0, 0, 7]
        let owned: Set = [
            TopicPartition(topic: "ab", partition: 3), TopicPartition(topic: "ab", partition: 0),
        ]
        #expect(StickyUserData.encode(owned, generation: 7) == bytes)
        #expect(StickyUserData.decode(bytes)?.owned == owned)
        #expect(StickyUserData.decode(bytes)?.generation == 7)
        // Old members send no generation.
        #expect(StickyUserData.decode(Array(bytes.dropLast(4)))?.generation == -1)
        for length in 0..<(bytes.count - 4) {
            #expect(StickyUserData.decode(Array(bytes.prefix(length))) == nil)
        }
        #expect(StickyUserData.decode([0x7f, 0xff, 0xff, 0xff]) == nil)
    }
}

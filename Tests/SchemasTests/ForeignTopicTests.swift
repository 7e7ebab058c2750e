import Base
import RecordFormat
import Schemas
import Testing

@Suite struct ForeignTopicTests {
    /// A record of Redpanda with a subject of its own.
    private func written(at offset: Int64, seq: Int64) -> Record {
        let key = #"{"keytype":"SCHEMA","subject":"s\#(offset)","version":1,"seq":\#(seq),"node":0}"#
        return Record(
            offset: Offset(offset), timestamp: .none, key: Array(key.utf8),
            value: Array(body("[]", #""id":1"#).utf8))
    }

    private func subjectCount(_ records: [Record]) -> Int {
        var state = RegistryState()
        for record in records { state.replay(record) }
        return state.subjectCount
    }

    @Test(
        "A copy of Redpanda's topic has its winners, and no losers", arguments: 1...40 as ClosedRange<UInt64>)
    func copies(seed: UInt64) {
        var random = SeededGenerator(seed: seed)
        var log = [written(at: 0, seq: 0), written(at: 1, seq: 1)]
        var (winnerCount, offset, lastWinner): (Int, Int64, Int64) = (2, 1, 1)
        for _ in 1...30 {
            offset += 1
            if random.next() % 3 == 0 {
                log.append(written(at: offset, seq: .random(in: lastWinner..<offset, using: &random)))
                continue
            }
            // Compaction leaves gaps.
            offset += Int64(random.next() % 3)
            log.append(written(at: offset, seq: offset))
            (winnerCount, lastWinner) = (winnerCount + 1, offset)
        }
        #expect(subjectCount(log) == winnerCount)
        let repeating = Array(log[..<20] + log[10...])
        for shift in [0, 1, 5, 1_000] {
            for var copy in [log, repeating] {
                for index in copy.indices { copy[index].offset = Offset(Int64(index + shift)) }
                #expect(subjectCount(copy) == winnerCount)
            }
        }
    }

    @Test("A loser stays void when compaction has removed its winner")
    func compactedWinner() {
        let log = [written(at: 1, seq: 0), written(at: 2, seq: 2), written(at: 4, seq: 3)]
        #expect(subjectCount(log) == 1 && subjectCount(log + [written(at: 5, seq: 5)]) == 2)
    }

    @Test("In a copy, the markers of transactions void nothing")
    func transactions() throws {
        var state = RegistryState()
        for number: Int64 in 0...1 {
            var builder = RecordBatchBuilder(
                baseOffset: Offset(2 * number), isTransactional: true, producerID: ProducerID(1),
                producerEpoch: ProducerEpoch(0), baseSequence: SequenceNumber(0))
            builder.append(written(at: 2 * number, seq: number))
            try state.replay(builder.finishUncompressed())
        }
        #expect(state.subjectCount == 2)
    }

    @Test("The order of keys counts for dmq's own schemas, but not for imported ones")
    func imports() {
        let (sorted, sent, type) = (#"{"a":1,"b":2}"#, #"{"b":2,"a":1}"#, #""schemaType":"JSON""#)
        let (own, importing) = (TestRegistry(), TestRegistry())
        #expect(own.register("s", sorted, type) == "1" && own.register("s", sent, type) == "2")
        importing("PUT mode", #"{"mode":"IMPORT"}"#)
        importing.register("s", sorted, type + #","id":7"#)
        importing("DELETE mode")
        for subject in ["s", "t", "t"] { #expect(importing.register(subject, sent, type) == "7") }
        #expect(importing("GET subjects/t/versions") == "[1]")
    }

    @Test("A default that normalizing drops does not make a version compatible")
    func droppedDefault() {
        let registry = TestRegistry()
        registry.register("s", record())
        let text =
            #"{"type":"record","name":"R","fields":[{"name":"a","type":["null","string"],"default":"x"}]}"#
        #expect(registry("POST subjects/s/versions?normalize=true", body(text)) == "40901")
    }

    @Test("What is remembered of a text does not outlast its references")
    func replacedReference() {
        let registry = TestRegistry()
        let (text, references) = (" " + record("a:B"), reference("B", "part"))
        registry.register("s", record())
        registry("PUT config", #"{"compatibility":"NONE"}"#)
        registry.register("part", record(name: "A"))
        #expect(registry.register("s", text, references) == "42201")
        registry("DELETE subjects/part")
        registry("DELETE subjects/part?permanent=true")
        registry.register("part", record(name: "B"))
        for _ in 1...2 { registry.register("s", text, references) }
        #expect(registry("GET subjects/s/versions") == "[1,2]")
    }
}

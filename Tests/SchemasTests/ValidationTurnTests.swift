import RecordFormat
import SchemaFormat
import Schemas
import Testing

@Suite struct ValidationTurnTests {
    private static let payloads = ValidationRule(
        topic: "t", key: nil, value: .topicName, checksPayloads: true)
    private static let ids = ValidationRule(topic: "t", key: nil, value: .topicName, checksPayloads: false)
    private let registry = TestRegistry()

    private func register(_ type: SchemaType, _ schema: String) {
        #expect(
            registry.register("t-value", doubleQuoted(schema), #""schemaType":"\#(type.rawValue)""#) == "1")
    }

    private func batch(_ payload: some Sequence<UInt8>, count: Int, codec: CompressionCodec = .none) throws
        -> [UInt8]
    {
        var builder = RecordBatchBuilder(codec: codec)
        let value = SchemaID.number(1).bytes + payload
        for _ in 0..<count { builder.append(timestamp: .none, key: nil, value: value.span.bytes) }
        return try builder.finish(compressor: Compressor())
    }

    private func check(
        _ batch: [UInt8], _ rule: ValidationRule = payloads, isBrief: Bool = false,
        limit: Int = SchemaLimits.batchStepCount
    ) -> BatchValidation? {
        var turn = ValidationTurn(registry.state, isBrief: isBrief, batchStepCount: limit)
        return turn.check(batch.span.bytes, rule)
    }

    private func expectCostly(_ payload: [UInt8]) throws {
        let many = try batch(payload, count: 100)
        #expect(check(try batch(payload, count: 1), isBrief: true)?.violationCount == 0)
        #expect(check(many, isBrief: true) == nil)
        #expect(check(many)?.violationCount == 0)
        #expect(check(many, limit: 100_000)?.reason?.hasSuffix("simplify the schema") == true)
    }

    @Test func itemsWithoutBytesCount() throws {
        register(.avro, "{'type':'array','items':'null'}")
        try expectCostly([0x80, 0x40, 0])
    }

    @Test func anAbandonedCheckEndsEarly() throws {
        register(.avro, "{'type':'array','items':'null'}")
        let many = try batch([0x80, 0x40, 0], count: 100)
        var (turn, wasAsked) = (ValidationTurn(registry.state, isBrief: false), false)
        turn.isAbandoned = { exchange(&wasAsked, with: true) }
        let found = turn.check(many.span.bytes, Self.payloads)
        #expect((1..<50).contains(found?.recordIndexes.first ?? 0))
    }

    @Test func nestedAlternativesCount() throws {
        register(.json, "{'oneOf':[{'items':{'$ref':'#'}},{'items':{'$ref':'#'},'not':{}}]}")
        try expectCostly(Array("[[[[[[[[[]]]]]]]]]".utf8))
    }

    @Test func uniqueItemsCount() throws {
        register(.json, "{'uniqueItems':true,'items':{'$ref':'#'}}")
        try expectCostly(
            Array((String(repeating: "[null,", count: 30) + "1" + String(repeating: "]", count: 30)).utf8))
    }

    @Test func onlyCheapViolationsAreAllCounted() throws {
        register(.json, "{'type':'string','pattern':'^([a-z]+ ?)*$'}")
        let text = doubleQuoted("'\(String(repeating: "parcel ", count: 20))!'")
        let found = try #require(check(try batch(text.utf8, count: 200)))
        #expect((1..<20).contains(found.violationCount))
        #expect(check(try batch("1".utf8, count: 12_000))?.violationCount == 12_000)
    }

    @Test func aLargeSchemaIsNotParsedInABriefTurn() throws {
        register(.json, "{'title':'\(String(repeating: "x", count: 40_000))'}")
        let small = try batch("1".utf8, count: 1)
        #expect(check(small, isBrief: true) == nil)
        #expect(check(small)?.violationCount == 0)
        #expect(check(small, isBrief: true)?.violationCount == 0)
    }

    @Test func aBatchThatExpandsMuchLeavesTheSharedThreads() throws {
        register(.avro, "'bytes'")
        let zeros = [UInt8](repeating: 0, count: 1 << 20)
        let large = try batch(zeros, count: 5, codec: .zstd)
        #expect(check(large, Self.ids, isBrief: true) == nil)
        let found = try #require(check(large, Self.ids))
        #expect(found.violationCount == 0)
        for (codec, expected) in [(CompressionCodec.none, 10), (.zstd, 5)] {
            var approved = found.approved
            let one = try batch(zeros, count: 1, codec: codec)
            let count = (0..<10).count { _ in approved.cover(one.span.bytes, Self.ids, Decompressor()) }
            #expect(count == expected)
        }
    }
}

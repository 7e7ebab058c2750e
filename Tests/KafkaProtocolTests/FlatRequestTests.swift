import Base
import KafkaProtocol
import ProtocolSchema
import RecordFormat
import Testing

/// The generated decoders are the model. Each test reads all its requests into one value, in changing
/// versions, so that a field that survives from an earlier request shows.
@Suite("Produce and fetch requests as a broker reads them")
struct FlatRequestTests {
    private let names = KnownNames()

    /// Reads random frames, some of them damaged, with both decoders. Their errors have to be the same.
    /// - Parameters:
    ///   - readFlat: decodes a frame, with a limit of elements, into the test's flat request.
    ///   - compare: takes what the generated decoder has read, and the version.
    private func compareDecoders<Whole: RequestMessage>(
        of type: Whole.Type, readFlat: (RequestFrame, [UInt8], _ limit: Int) throws -> Void,
        compare: (Whole, _ version: Int16) -> Void
    ) throws {
        let schema = try #require(SchemaFiles.messages["\(type.name)"])
        var generator = SeededGenerator(seed: 16)
        var refusedCount = 0
        for seed in UInt64(0)..<4000 {
            let version = Int16.random(in: type.versions, using: &generator)
            var random = RandomMessage(seed: seed)
            random.hasUnknownTags = generator.chance(1, in: 2)
            var body = random.bytes(of: schema, version: Int(version))
            if generator.chance(1, in: 3) {
                body[Int.random(in: body.indices, using: &generator)] = .random(
                    in: 0...255, using: &generator)
            }
            if generator.chance(1, in: 6) { body.removeLast(Int.random(in: body.indices, using: &generator)) }
            var bytes: [UInt8] = [0, UInt8(type.apiKey.rawValue), 0, UInt8(version), 0, 0, 0, 7, 0, 0]
            bytes += (type.isFlexible(version) ? [0] : []) + body
            let limit = generator.chance(1, in: 6) ? 3 : 1000
            let frame = try RequestFrame(parsing: bytes.span.bytes)
            let flatError = failure { try readFlat(frame, bytes, limit) }
            let wholeError = failure {
                compare(try frame.decode(type, from: bytes.span.bytes, maximumElementCount: limit), version)
            }
            #expect(flatError == wholeError, "seed \(seed)")
            if wholeError != nil { refusedCount += 1 }
        }
        #expect((500...3000).contains(refusedCount))
    }

    private func failure(_ body: () throws -> Void) -> ProtocolError? {
        guard case .failure(let error) = Result(catching: body) else { return nil }
        return error as? ProtocolError
    }

    @Test("a produce request has the same fields, or the same error, as the generated one")
    func produce() throws {
        var flat = FlatProduceRequest()
        try compareDecoders(of: ProduceRequest.self) { frame, bytes, limit in
            try frame.decode(into: &flat, from: bytes.span.bytes, maximumElementCount: limit, names: names)
        } compare: { whole, _ in
            compare(flat, whole)
        }
    }

    private func compare(_ flat: FlatProduceRequest, _ whole: ProduceRequest) {
        #expect(flat.transactionalID == whole.transactionalID && flat.acks == whole.acks)
        #expect(flat.timeoutMilliseconds == whole.timeoutMilliseconds)
        #expect(flat.topics.map(\.name) == whole.topicData.map(\.name))
        #expect(flat.topics.map(\.topicID) == whole.topicData.map(\.topicID))
        let batches: [[FlatProduceRequest.Batch]] = whole.topicData.map { topic in
            topic.partitionData.map { .init(partition: $0.index, records: $0.records?.range) }
        }
        #expect(flat.topics.map { Array(flat.batches[$0.partitions]) } == batches)
        #expect(flat.batches.count == batches.joined().count)
    }

    @Test("a fetch request has the same fields, or the same error, as the generated one")
    func fetch() throws {
        var flat = FlatFetchRequest()
        try compareDecoders(of: FetchRequest.self) { frame, bytes, limit in
            try frame.decode(into: &flat, from: bytes.span.bytes, maximumElementCount: limit, names: names)
        } compare: { whole, version in
            compare(flat, whole, version: version)
        }
    }

    private func compare(_ flat: FlatFetchRequest, _ whole: FetchRequest, version: Int16) {
        #expect(flat.replicaID == (version >= 15 ? whole.replicaState.replicaID : whole.replicaID))
        #expect(flat.replicaEpoch == whole.replicaState.replicaEpoch)
        #expect(flat.maxWaitMilliseconds == whole.maxWaitMilliseconds)
        #expect(flat.minBytes == whole.minBytes && flat.maxBytes == whole.maxBytes)
        #expect(flat.isolationLevel == whole.isolationLevel && flat.rackID == whole.rackID)
        #expect(flat.sessionID == whole.sessionID && flat.sessionEpoch == whole.sessionEpoch)
        #expect(flat.forgottenTopics == whole.forgottenTopicsData)
        #expect(flat.topics.map(\.name) == whole.topics.map(\.topic))
        #expect(flat.topics.map(\.topicID) == whole.topics.map(\.topicID))
        let partitions = whole.topics.map { $0.partitions.map(Self.flat) }
        #expect(flat.topics.map { Array(flat.partitions[$0.partitions]) } == partitions)
        #expect(flat.partitions.count == partitions.joined().count)
    }

    private static func flat(_ whole: FetchRequest.FetchPartition) -> FlatFetchRequest.Partition {
        var flat = FlatFetchRequest.Partition(index: whole.partition)
        flat.leaderEpoch = whole.currentLeaderEpoch
        flat.fetchOffset = whole.fetchOffset
        flat.lastFetchedEpoch = whole.lastFetchedEpoch
        flat.logStartOffset = whole.logStartOffset
        flat.maxBytes = whole.partitionMaxBytes
        return flat
    }

    @Test("the tagged fields of dmq's followers count for their own request, and only with eight bytes")
    func followerFields() throws {
        var flat = FlatFetchRequest()
        func read(number: UnknownTaggedField?, syncedEnd: UnknownTaggedField?) throws {
            var partition = FetchRequest.FetchPartition()
            partition.unknownTaggedFields = syncedEnd.map { [$0] } ?? []
            var request = FetchRequest(topics: [.init(partitions: [partition])])
            request.unknownTaggedFields = number.map { [$0] } ?? []
            var writer = MessageWriter()
            try writer.writeRequest(request, version: 17, correlationID: 1, clientID: nil)
            let bytes = Array(writer.bytes.dropFirst(MessageWriter.lengthPrefixByteCount))
            try RequestFrame(parsing: bytes.span.bytes).decode(
                into: &flat, from: bytes.span.bytes, maximumElementCount: 10, names: names)
        }
        let (number, syncedEnd) = (FetchNumberField.make(.max - 1), SyncedEndOffsetField.make(Offset(77)))
        try read(number: number, syncedEnd: syncedEnd)
        #expect(flat.requestNumber == .max - 1 && flat.partitions[0].syncedEndOffset == Offset(77))
        try read(number: nil, syncedEnd: nil)
        #expect(flat.requestNumber == nil && flat.partitions[0].syncedEndOffset == nil)
        try read(
            number: .init(tag: number.tag, bytes: [1]), syncedEnd: .init(tag: syncedEnd.tag, numbers: [1, 2]))
        #expect(flat.requestNumber == nil && flat.partitions[0].syncedEndOffset == nil)
    }

    @Test("known names are told apart by every byte, also when there are more names than slots")
    func knownNames() throws {
        for length in [1, 7, 8, 9, 15, 16, 17, 31, 256, 257] {
            for number in 0..<3000 {
                var name = [UInt8](repeating: UInt8(ascii: "a"), count: length)
                name[number % length] = UInt8(number / length % 128)
                let bytes: [UInt8] = [0, 3, 0, 0, 0, 0, 0, 7, UInt8(length >> 8), UInt8(length & 255)] + name
                for _ in 0..<2 {
                    let read = try RequestFrame(parsing: bytes.span.bytes, names: names).header.clientID
                    try #require(read.map { Array($0.utf8) } == name)
                }
            }
        }
    }
}

import Foundation
import KafkaProtocol
import ProtocolSchema
import RecordFormat
import SystemIO
import Testing

@testable import Broker
@testable import BrokerCore

/// The fields come from the schemas and the APIs from `APITable`, so new ones are covered by themselves.
@Suite("Extreme numbers in requests")
struct RequestFieldTests {
    @Test("no number in any field of a served API ends the node, then or after a restart")
    func requests() async throws { try await Walk.requestFields.run() }

    @Test("no number in any field of a record batch ends the node, then or after a restart")
    func batches() async throws { try await Walk.batchFields.run() }

    /// Reads what the cases have left behind, lets it expire, and does both again after a restart.
    private static func followUp(_ node: BusyNode) throws {
        Walk.note("afterwards")
        node.expectsAnswers = false
        node.readMetrics()
        _ = try? node.ask(ListTransactionsRequest())
        _ = try? node.ask(DescribeProducersRequest(topics: [.init(name: "events", partitionIndexes: [0])]))
        // Without a controller, the controlled shutdown would wait for the simulated clock.
        _ = try node.quorumEpoch()
        Walk.note("at the restart")
        try node.restart()
        _ = try node.quorumEpoch()
        node.passTimers()
    }

    // MARK: Requests

    private final class Samples: RequestVisitor {
        var byKey: [APIKey: [Int16: any RequestMessage]] = [:]

        init(topicID: TopicID) throws { try SampleRequests(topicID: topicID).forEach(self) }

        func visit<Body: RequestMessage>(_ request: Body, version: Int16) {
            byKey[Body.apiKey, default: [:]][version] = request
        }
    }

    private static func requestSchemas() throws -> [Int: MessageSchema] {
        var root = URL(fileURLWithPath: #filePath)
        for _ in 0..<4 { root.deleteLastPathComponent() }
        let folder = root.path + "/Sources/Network/KafkaProtocol/Schemas/"
        var result: [Int: MessageSchema] = [:]
        for name in try FileManager.default.contentsOfDirectory(atPath: folder)
        where name.hasSuffix(".schema") {
            let text = try String(contentsOfFile: folder + name, encoding: .utf8)
            let schema = try SchemaParser.parse(text, file: name)
            if let key = schema.key { result[key] = schema.messages.first { $0.kind == .request } }
        }
        return result
    }

    /// APIs without a `LiveRequest` are sent as `SampleRequests` has them.
    static func requestSteps() throws -> [Walk.Step] {
        let schemas = try requestSchemas()
        let live = LiveRequest.all
        let others = APITable.served.filter { api in !live.contains { $0.key == api.key } }
        let sampled = Walk.Step(name: "sample requests") {
            let node = try BusyNode()
            try node.prepare()
            let samples = try Samples(topicID: node.eventsID)
            // DeleteTopics takes away what the others are about.
            for api in others.filter({ $0.key != .deleteTopics }) + others.filter({ $0.key == .deleteTopics })
            {
                let schema = try #require(schemas[Int(api.key.rawValue)])
                try sendExtremes(schema, Array(api.versions), to: node) { version in
                    try #require(samples.byKey[api.key]?[version])
                }
            }
            try followUp(node)
        }
        return [sampled]
            + live.map { request in
                Walk.Step(name: request.name) {
                    let node = try BusyNode()
                    try node.prepare()
                    for version in request.isAccepted ? ends(of: request.versions) : [] {
                        try expectSuccess(try request.make(node, version), version: version, node)
                    }
                    let schema = try #require(schemas[Int(request.key.rawValue)])
                    try sendExtremes(schema, request.versions, to: node) { try request.make(node, $0) }
                    try followUp(node)
                }
            }
    }

    private static func expectSuccess(_ request: some RequestMessage, version: Int16, _ node: BusyNode) throws
    {
        try node.succeed(request, version: version)
    }

    private static func ends(of versions: [Int16]) -> [Int16] {
        versions.filter { $0 == versions.first || $0 == versions.last }
    }

    /// Sends each field in the oldest and the newest version that has it.
    private static func sendExtremes(
        _ schema: MessageSchema, _ versions: [Int16], to node: BusyNode,
        _ make: (Int16) throws -> any RequestMessage
    ) throws {
        let fields = versions.flatMap { version in
            NumberField.all(in: schema, version: Int(version)).map { (version: version, field: $0) }
        }
        let versionsByName = Dictionary(grouping: fields, by: \.field.name).mapValues { $0.map(\.version) }
        for (version, field) in fields where ends(of: versionsByName[field.name] ?? []).contains(version) {
            for (text, bytes) in field.extremes {
                node.expectsAnswers = true
                let request = try make(version)
                Walk.note("\(schema.name) version \(version), \(field.name) = \(text)")
                node.expectsAnswers = false
                let replacer = FieldReplacer(schema, version: Int(version), replacement: bytes)
                try send(request, version: version, to: node) { replacer.replacing(field, in: $0) }
            }
        }
    }

    private static func send<Body: RequestMessage>(
        _ request: Body, version: Int16, to node: BusyNode, changing change: ([UInt8]) -> [UInt8]
    ) throws {
        // A request that cannot be decoded would test nothing.
        let body = change(try request.encoded(version: version))
        let buffer = IOBuffer(copying: body)
        _ = try Body(decoding: buffer.bytes.extracting(0..<body.count), version: version)
        _ = try? node.send(request, version: version) { _ in body }
    }

    // MARK: Record batches

    /// The fields of a batch with one record, and their widths in bits. `timestamps` stands for both of the
    /// header.
    private static let batchFields: [(name: String, width: Int)] = [
        ("baseOffset", 64), ("batchLength", 32), ("leaderEpoch", 32), ("magic", 8), ("attributes", 16),
        ("lastOffsetDelta", 32), ("baseTimestamp", 64), ("maxTimestamp", 64), ("timestamps", 64),
        ("producerID", 64), ("producerEpoch", 16), ("baseSequence", 32), ("recordCount", 32),
        ("recordLength", 32), ("timestampDelta", 64), ("offsetDelta", 32), ("keyLength", 32),
        ("valueLength", 32), ("headerCount", 32),
    ]

    private static func batch(_ values: [String: Int64]) -> BufferSlice {
        var record = ByteWriter()
        record.write(Int8(0))
        for name in ["timestampDelta", "offsetDelta"] { record.writeVarlong(values[name] ?? 0) }
        for name in ["keyLength", "valueLength"] {
            record.writeVarlong(values[name] ?? 1)
            record.write(Int8(1))
        }
        record.writeVarlong(values["headerCount"] ?? 0)
        var records = ByteWriter()
        records.writeVarlong(values["recordLength"] ?? Int64(record.byteCount))
        records.write(record.bytes)
        let length = RecordBatchHeader.byteCount - RecordBatchHeader.lengthPrefixByteCount + records.byteCount
        var writer = ByteWriter()
        writer.write(values["baseOffset"] ?? 0)
        writer.write(Int32(values["batchLength"] ?? Int64(length)))
        writer.write(Int32(values["leaderEpoch"] ?? -1))
        writer.write(Int8(values["magic"] ?? 2))
        writer.write(UInt32(0))
        writer.write(Int16(values["attributes"] ?? 0))
        writer.write(Int32(values["lastOffsetDelta"] ?? 0))
        for name in ["baseTimestamp", "maxTimestamp"] {
            writer.write(values[name] ?? values["timestamps"] ?? 0)
        }
        writer.write(values["producerID"] ?? -1)
        writer.write(Int16(values["producerEpoch"] ?? -1))
        writer.write(Int32(values["baseSequence"] ?? -1))
        writer.write(Int32(values["recordCount"] ?? 1))
        writer.write(records.bytes)
        let buffer = IOBuffer(copying: writer.bytes)
        var bytes = buffer.mutableBytes(0..<buffer.byteCount)
        RecordBatch.updateChecksum(of: &bytes)
        return BufferSlice(buffer)
    }

    static func batchSteps() -> [Walk.Step] {
        ["plain", "idempotent", "transactional"].map { kind in
            Walk.Step(name: "\(kind) batches") {
                let node = try BusyNode()
                try node.prepare()
                #expect(try produce([:], kind, to: node) == .none)
                for (name, width) in batchFields {
                    for value in [0, -1, Int64.min >> (64 - width), Int64.max >> (64 - width)] {
                        Walk.note("\(name) = \(value)")
                        _ = try produce([name: value], kind, to: node)
                    }
                }
                try followUp(node)
            }
        }
    }

    /// Appends the batch. If it is accepted, a group commits its offset and its time is searched for.
    private static func produce(_ changes: [String: Int64], _ kind: String, to node: BusyNode) throws
        -> ErrorCode
    {
        var values = ["timestamps": node.test.clock.wallClockMilliseconds()]
        let producer =
            kind == "plain"
            ? nil : try LiveRequest.Producer(node, writingTo: kind == "idempotent" ? nil : "events")
        if let producer {
            values["producerID"] = producer.id.rawValue
            values["producerEpoch"] = Int64(producer.epoch.rawValue)
            values["baseSequence"] = 0
        }
        if kind == "transactional" {
            values["attributes"] = Int64(BatchAttributes(isTransactional: true).rawValue)
        }
        var request = BrokerClient.produce("events", [(0, batch(values.merging(changes) { $1 }))])
        if kind == "transactional" { request.transactionalID = producer?.name }
        let answer = try node.ask(request, version: 9).responses[0].partitionResponses[0]
        if kind == "transactional", let producer { try node.ask(producer.commit, version: 3) }
        guard answer.errorCode == .none else { return answer.errorCode }
        try node.succeed(LiveRequest.commit(node, "events", offset: answer.baseOffset.rawValue), version: 8)
        node.readMetrics()
        for time: Int64 in [-3, 0, .max] {
            try node.ask(
                ListOffsetsRequest(
                    replicaID: -1, topics: [.init(name: "events", partitions: [.init(timestamp: time)])]))
        }
        return .none
    }
}

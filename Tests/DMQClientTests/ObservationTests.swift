@_spi(Commands) import DMQClient
import Testing

@Suite("Hooks for logs, metrics and traces", .timeLimit(.minutes(3)))
struct ObservationTests {
    private final class Recorder: ClientObserver, LogSink {
        let events = Watched<Set<String>>([])

        func write(level: LogLevel, line: String) { events.update { $0.insert(line) } }

        func requestEnded(_ api: APIKey, broker: String, nanoseconds: UInt64, error: ClientError?) {
            events.update { $0.insert(api.name) }
        }

        func recordsDelivered(
            to partition: TopicPartition, count: Int, byteCount: Int, nanoseconds: UInt64, error: ClientError?
        ) {
            events.update { $0.insert("delivered \(count)") }
        }

        func recordsFetched(
            from partition: TopicPartition, byteCount: Int, nextOffset: Offset, highWatermark: Offset
        ) {
            events.update { $0.insert("fetched to \(nextOffset)") }
        }
    }

    private final class GroupRecorder: ClientObserver {
        let sizes = Watched<[Int]>([])
        let events = Watched<[String]>([])

        func recordsCompressed(
            for partition: TopicPartition, codec: CompressionCodec, uncompressedByteCount: Int, byteCount: Int
        ) {
            sizes.update { $0 += [uncompressedByteCount, byteCount] }
        }

        func assignmentChanged(inGroup group: String, _ change: Rebalance) {
            events.update { $0.append("\(group) \("\(change)".prefix { $0 != "(" })") }
        }

        func rebalanceEnded(inGroup group: String, nanoseconds: UInt64, error: ClientError?) {
            events.update { $0.append(error == nil && nanoseconds > 0 ? "ended" : "failed") }
        }
    }

    @Test("an observer learns the sizes of compressed batches, and the course of rebalances")
    func compressionAndRebalances() async throws {
        try await BrokerUnderTest.embedded { plain, _ in
            let recorder = GroupRecorder()
            var configuration = plain.configuration
            configuration.observer = recorder
            let client = try Client(configuration)
            for codec in [CompressionCodec.none, .gzip] {
                var producing = ProducerConfiguration()
                producing.codec = codec
                try await Producer(client, producing).send(
                    String(repeating: "a", count: 1000), to: .text("t"))
            }
            let sizes = recorder.sizes.value
            try #require(sizes.count == 2)
            #expect(sizes[0] == 1070 && (62..<150).contains(sizes[1]))

            var group = GroupConsumerTests.Kind.range.configuration("g", "t")
            try await client.withGroupConsumer(group) { consumer in
                _ = try await consumer.records.first { _ in true }
            }
            // The broker refuses a session as long as this.
            group.sessionMilliseconds = 100_000_000
            await #expect(throws: ClientError.self) {
                try await client.withGroupConsumer(group) { _ = try await $0.records.first { _ in true } }
            }
            await client.close()
            #expect(recorder.events.value == ["g assigned", "ended", "failed"])
        }
    }

    @Test("the client reports a lost connection to its log")
    func log() async throws {
        try await BrokerUnderTest.embedded { plain, broker in
            let recorder = Recorder()
            var configuration = plain.configuration
            configuration.log = Logger(component: "client", minimumLevel: .debug, sink: recorder)
            let client = try Client(configuration)
            _ = try await Admin(client).describeCluster()
            await broker.stop()
            while !recorder.events.value.contains(where: { $0.contains("connection lost") }) {
                try await client.pause(milliseconds: 10)
            }
            await client.close()
        }
    }

    @TaskLocal private static var trace = ""

    @Test("a typed value arrives with the trace of its task, and the hooks see its way")
    func hooks() async throws {
        try await BrokerUnderTest.run { plain, prefix in
            let topic = TypedTopic<[String: Int]>.json(prefix + "t")
            try await BrokerUnderTest.createTopic(topic.name, partitions: 1, plain)
            let recorder = Recorder()
            var configuration = plain.configuration
            configuration.observer = recorder
            let client = try Client(configuration)
            var producing = ProducerConfiguration()
            producing.tracingHeaders = { [RecordHeader("traceparent", bytes(Self.trace))] }
            let producer = try Producer(client, producing)
            let place = try await Self.$trace.withValue("42") { try await producer.send(["a": 1], to: topic) }
            let consumer = try Consumer(client)
            consumer.assign([place.partition: .earliest])
            let record = try #require(try await consumer.records.first { _ in true })
            await client.close()
            #expect(try topic.value(of: record) == ["a": 1])
            #expect(record.headers == [RecordHeader("traceparent", bytes("42"))])
            #expect(recorder.events.value.isSuperset(of: ["Produce", "delivered 1", "fetched to 1"]))
        }
    }
}

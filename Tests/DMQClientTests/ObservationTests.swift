import DMQClient
import Testing

@Suite("Hooks for logs, metrics and traces", .timeLimit(.minutes(3)))
struct ObservationTests {
    private final class Recorder: ClientObserver, LogSink {
        let events = Watched<Set<String>>([])

        func write(level: LogLevel, line: String) { events.update { $0.insert("log") } }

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

    @TaskLocal private static var trace = ""

    @Test("a typed value arrives with the trace of its task, and the hooks see its way")
    func hooks() async throws {
        try await BrokerUnderTest.run { plain, prefix in
            let topic = TypedTopic<[String: Int]>.json(prefix + "t")
            try await BrokerUnderTest.createTopic(topic.name, partitions: 1, plain)
            let recorder = Recorder()
            var configuration = plain.configuration
            configuration.observer = recorder
            configuration.log = Logger(component: "client", minimumLevel: .debug, sink: recorder)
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
            #expect(recorder.events.value.isSuperset(of: ["log", "Produce", "delivered 1", "fetched to 1"]))
        }
    }
}

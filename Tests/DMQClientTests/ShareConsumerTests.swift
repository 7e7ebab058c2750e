import DMQClient
import EmbeddedBroker
import Testing

struct ShareConsumerTests {
    private let partition = TopicPartition(topic: "jobs", partition: 0)
    private let workers = ShareConsumerConfiguration(groupID: "workers", topics: ["jobs"])

    /// Runs `body` with a group that has `count` records before it.
    private func withQueue(
        count: UInt8, settings: [(name: String, change: ConfigChange)] = [],
        _ body: (Client, EmbeddedBroker) async throws -> Void
    ) async throws {
        let small = [
            "share.coordinator.state.topic.num.partitions": "1", "offsets.topic.num.partitions": "1",
            "group.share.min.record.lock.duration.ms": "1000",
        ]
        try await BrokerUnderTest.embedded(settings: small) { client, broker in
            try await BrokerUnderTest.createTopic("jobs", partitions: 1, client)
            let producer = try Producer(client)
            for number in 0..<count { try await producer.enqueue(topic: "jobs", key: nil, value: [number]) }
            try await producer.close()
            try await Admin(client).alterSettings(
                of: .group("workers"), settings + [("share.auto.offset.reset", .set("earliest"))])
            try await body(client, broker)
        }
    }

    private func next(_ consumer: ShareConsumer) async throws -> ShareRecord {
        var records = consumer.records.makeAsyncIterator()
        let record = try await records.next()
        return try #require(record)
    }

    private func progress(_ client: Client) async throws -> ShareGroupOffset? {
        try await Admin(client).shareGroupOffsets(of: "workers")[partition]?.get()
    }

    @Test func `records of a queue are read with serdes`() async throws {
        try await withQueue(count: 0) { client, _ in
            let jobs = KeyedTopic<String, Int>("jobs", keys: .text, values: .json)
            try await Producer(client).send(7, key: "k", to: jobs)
            let job = try await client.withShareConsumer(workers) { try await next($0) }
            #expect(try await (jobs.key(of: job), jobs.value(of: job)) == ("k", 7))
        }
    }

    @Test func `only released records and those of a closed member come again`() async throws {
        try await withQueue(count: 4) { client, _ in
            try await client.withShareConsumer(workers) { consumer in
                var jobs: [ShareRecord] = []
                for _ in 0..<4 { jobs.append(try await next(consumer)) }
                #expect(jobs.map(\.value) == [[0], [1], [2], [3]])
                consumer.reject(jobs[2])
                consumer.release(jobs[1])
                consumer.accept(jobs[0])
                // Only the first acknowledgement counts.
                consumer.release(jobs[0])
                let again = try await next(consumer)
                #expect(again.offset == Offset(1) && again.deliveryCount == 2)
                consumer.accept(again)
                let group = try await Admin(client).describeGroup("workers")
                #expect(group.isShareGroup && group.members.map(\.partitions) == [[partition]])
            }
            try await client.withShareConsumer(workers) { consumer in
                let rest = try await consumer.poll(milliseconds: 60_000)
                #expect(rest.map(\.offset) == [Offset(3)])
                rest.forEach(consumer.accept)
            }
            let found = try await progress(client)
            #expect(found?.startOffset == Offset(4) && found?.lag == 0 && found?.figures?.dead == 1)
        }
    }

    @Test func `the worker of the manual gets through a burst, a slow job and a kill`() async throws {
        try await withQueue(count: 50) { client, broker in
            @Sendable func work(_ client: Client, run: (ShareRecord) async -> Bool) async throws {
                var configuration = ShareConsumerConfiguration(groupID: "workers", topics: ["jobs"])
                configuration.maximumRecordCount = 1
                try await client.withShareConsumer(configuration) { consumer in
                    for try await job in consumer.records {
                        if await run(job) { consumer.accept(job) } else { consumer.release(job) }
                    }
                }
            }
            let doomed = try Client(ClientConfiguration(bootstrapServers: [broker.address]))
            try? await work(doomed) { _ in
                await doomed.close()
                return true
            }
            let (begun, report) = AsyncStream<UInt8>.makeStream()
            let tasks = (0..<3).map { _ in
                Task {
                    try await work(client) { job in
                        report.yield(job.value?.first ?? .max)
                        // The slow job ends only when all others have.
                        while job.value == [1], (try? await progress(client))?.lag ?? 1 > 1 {}
                        return true
                    }
                }
            }
            while try await progress(client)?.startOffset != Offset(50) {}
            for task in tasks {
                task.cancel()
                _ = await task.result
            }
            report.finish()
            let runs: [UInt8] = await begun.reduce([]) { $0 + [$1] }
            #expect(runs.sorted() == Array(0..<50))
        }
    }

    @Test func `members share one batch, and get each record once`() async throws {
        try await withQueue(count: 6) { client, _ in
            var configuration = workers
            configuration.maximumRecordCount = 2
            let members = try (0..<3).map { _ in try ShareConsumer(client, configuration) }
            var offsets: [Int64] = []
            for member in members + members { offsets.append(try await next(member).offset.rawValue) }
            #expect(offsets.sorted() == [0, 1, 2, 3, 4, 5])
            for member in members { try await member.close() }
        }
    }

    @Test(arguments: [true, false])
    func `a record outlasts its lock only with renewal`(renews: Bool) async throws {
        // A renewal waits for the disk, which other tests keep busy.
        let duration = renews ? "10000" : "4000"
        try await withQueue(count: 1, settings: [("share.record.lock.duration.ms", .set(duration))]) {
            client, _ in
            var configuration = workers
            if !renews { configuration.renewalMilliseconds = 0 }
            let (slow, other) = (try ShareConsumer(client, configuration), try ShareConsumer(client, workers))
            let job = try await next(slow)
            let taken = try await other.poll(milliseconds: renews ? 11_000 : 60_000)
            #expect(taken.count == (renews ? 0 : 1))
            slow.accept(job)
            var code: ErrorCode?
            do throws(ClientError) { try await slow.commit() } catch { code = error.code }
            #expect(code == (renews ? nil : .invalidRecordState))
        }
    }

    @Test func `an acknowledgement that cannot reach the broker fails the commit`() async throws {
        try await withQueue(count: 1) { client, broker in
            let consumer = try ShareConsumer(client, workers)
            let job = try await next(consumer)
            await broker.stop()
            consumer.accept(job)
            await #expect(throws: ClientError.self) { try await consumer.commit() }
        }
    }

    @Test(arguments: [true, false])
    func `a loop ends with its task or its consumer`(cancels: Bool) async throws {
        try await withQueue(count: 1) { client, _ in
            let consumer = try ShareConsumer(client, workers)
            let loop = Task { for try await job in consumer.records { consumer.accept(job) } }
            while try await progress(client)?.startOffset != Offset(1) {}
            if cancels { loop.cancel() } else { try await consumer.close() }
            try await loop.value
        }
    }

    @Test func `the reader learns that the ID belongs to a consumer group`() async throws {
        try await withQueue(count: 1) { client, _ in
            _ = try await Admin(client).setGroupOffsets(
                of: "workers", [partition: GroupOffset(offset: .zero)])
            let error = await #expect(throws: ClientError.self) {
                try await next(ShareConsumer(client, workers))
            }
            #expect(error?.code == .groupIDNotFound)
        }
    }
}

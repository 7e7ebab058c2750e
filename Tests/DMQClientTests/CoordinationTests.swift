import Base
import EmbeddedBroker
import Testing

@_spi(Commands) @testable import DMQClient

@Suite("Sessions, leases and keys", .timeLimit(.minutes(3)))
struct CoordinationTests {
    /// No session expires on a busy machine.
    private let hour: Int32 = 3_600_000

    @Test("a key changes only if it has the expected version")
    func versions() async throws {
        try await BrokerUnderTest.embedded { client, _ in
            let coordination = Coordination(client)
            let first = try await coordination.setKey("rate", to: "1", expectedVersion: 0)
            let second = try await coordination.setKey("rate", to: "2", expectedVersion: first.version)
            let error = await #expect(throws: ClientError.self) {
                try await coordination.deleteKey("rate", expectedVersion: first.version)
            }
            #expect(error?.fact == ClientError.versionConflict(key: "rate").fact)
            #expect(try await coordination.key("rate") == second)
            #expect(try await coordination.deleteKey("rate")?.value == "2")
            #expect(try await coordination.deleteKey("rate") == nil)
            #expect(try await coordination.key("rate") == nil)
        }
    }

    @Test("a list that needs several responses is complete")
    func pages() async throws {
        try await BrokerUnderTest.embedded { client, _ in
            let coordination = Coordination(client)
            let names = (100..<170).map { "large.\($0)" }
            for name in names + ["other"] {
                try await coordination.setKey(name, to: String(repeating: "x", count: 16_384))
            }
            #expect(try await coordination.keys(prefix: "large.").map(\.name) == names)
        }
    }

    @Test("watches return the current state and then changes, also the end of a session's keys")
    func watches() async throws {
        try await BrokerUnderTest.embedded { client, _ in
            let coordination = Coordination(client)
            let values = Watched<[String?]>([])
            let watcher = Task {
                for try await key in coordination.watchKey("workers.7") {
                    values.update { $0.append(key?.value) }
                }
            }
            var lists = coordination.watchKeys(prefix: "workers.").makeAsyncIterator()
            #expect(try await lists.next() == [])
            await values.wait { $0.count == 1 }
            let session = try await coordination.beginSession(timeoutMilliseconds: hour)
            let key = try await coordination.setKey("workers.7", to: "here", session: session)
            #expect(try await lists.next() == [key])
            await values.wait { $0.count == 2 }
            try await coordination.endSession(session)
            #expect(try await lists.next() == [])
            await values.wait { $0.count == 3 }
            watcher.cancel()
            try await watcher.value
            #expect(values.value == [nil, "here", nil])
        }
    }

    @Test("a lease has one holder, and the next one gets a greater token")
    func leases() async throws {
        try await BrokerUnderTest.embedded { client, _ in
            let coordination = Coordination(client)
            let one = try await coordination.beginSession(name: "one", timeoutMilliseconds: hour)
            let two = try await coordination.beginSession(name: "two", timeoutMilliseconds: hour)
            let held = try #require(try await coordination.acquireLease("job", for: one))
            #expect(try await coordination.acquireLease("job", for: two, waitMilliseconds: 20) == nil)
            async let next = coordination.withLease("job", timeoutMilliseconds: hour) { $0.token }
            #expect(try await coordination.leases() == [held])
            try await coordination.releaseLease(held)
            let token = try await next
            #expect(token > held.token)
            try await coordination.releaseLease(held)
            #expect(try await coordination.lease("job") == nil)
            #expect(try await coordination.sessions().map(\.name).sorted() == ["one", "two"])
        }
    }

    @Test("work is cancelled when its session has ended or cannot be renewed", arguments: [true, false])
    func lostSession(brokerStops: Bool) async throws {
        try await BrokerUnderTest.embedded { client, broker in
            let coordination = Coordination(client)
            let error = await #expect(throws: ClientError.self) {
                try await coordination.withSession(timeoutMilliseconds: 1_000) { session in
                    if brokerStops {
                        await broker.stop()
                    } else {
                        try? await coordination.endSession(session)
                    }
                    try await client.pause(milliseconds: 3_600_000)
                }
            }
            guard case .sessionEnded? = error else { throw try #require(error) }
        }
    }

    @Test("cancelled tasks that hold or wait for a lease leave no session")
    func cancelled() async throws {
        try await BrokerUnderTest.embedded { client, _ in
            let coordination = Coordination(client)
            let (sessions, holders) = (Watched(0), Watched(0))
            let tasks = (0..<2).map { _ in
                Task {
                    try await coordination.withSession(timeoutMilliseconds: hour) { session in
                        sessions.update { $0 += 1 }
                        _ = try await coordination.acquireLease("job", for: session, waitMilliseconds: .max)
                        holders.update { $0 += 1 }
                        try await client.pause(milliseconds: 3_600_000)
                    }
                }
            }
            await sessions.wait { $0 == 2 }
            await holders.wait { $0 == 1 }
            for task in tasks { task.cancel() }
            for task in tasks { await #expect(throws: ClientError.self) { try await task.value } }
            let left = try await coordination.sessions()
            #expect(left == [])
        }
    }

    @Test("the read of a lease is repeated at another broker when the connection ends")
    func repeatedRead() async throws {
        let asked = Locked<Set<Int32>>([])
        func failing(_ id: Int32, cluster: FakeBroker? = nil) throws -> FakeBroker {
            try FakeBroker(nodeID: id, cluster: cluster) { api, _ in
                guard api == .coordinate else { return nil }
                asked.withLock { _ = $0.insert(id) }
                return .disconnect
            }
        }
        let first = try failing(1)
        let second = try failing(2, cluster: first)
        defer { second.stop() }
        try await withClient(of: first, unavailableMilliseconds: 60_000) { client in
            _ = try await Admin(client).describeCluster()
            let read = Task { try await Coordination(client).lease("writer") }
            while asked.withLock({ $0.count }) < 2 { try await client.pause(milliseconds: 10) }
            read.cancel()
            await #expect(throws: ClientError.self) { try await read.value }
        }
    }

    @Test("a write whose response is lost is not repeated")
    func lostResponse() async throws {
        let broker = try FakeBroker { api, _ in api == .coordinate ? .disconnect : nil }
        try await withClient(of: broker) { client in
            let error = await #expect(throws: ClientError.self) {
                try await Coordination(client).setKey("rate", to: "1")
            }
            guard case .keyUncertain? = error else { throw try #require(error) }
        }
        #expect(broker.state.withLock { $0.counts[.coordinate] } == 1)
    }
}

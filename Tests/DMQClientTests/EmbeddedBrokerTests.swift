import EmbeddedBroker
import Testing

@_spi(Commands) @testable import DMQClient

@Suite("Time of an embedded broker", .timeLimit(.minutes(3)))
struct EmbeddedBrokerTests {
    @Test("a session expires when its time-out is skipped, counted from its renewal")
    func sessions() async throws {
        try await BrokerUnderTest.embedded { client, broker in
            let coordination = Coordination(client)
            let session = try await coordination.beginSession(timeoutMilliseconds: 600_000)
            try await coordination.setKey("alive", to: "yes", session: session)
            for _ in 0..<2 {
                await broker.advanceTime(by: .seconds(350))
                try await coordination.renewSession(session)
            }
            await broker.advanceTime(by: .seconds(602))
            for try await key in coordination.watchKey("alive") where key == nil { break }
            #expect(try await coordination.sessions() == [])
        }
    }

    @Test("records are deleted when their retention is skipped, and the broker goes on")
    func retention() async throws {
        try await BrokerUnderTest.embedded { client, broker in
            let producer = try Producer(client)
            let place = try await producer.send("old", to: .text("t")).partition
            let before = broker.wallClockMilliseconds
            await broker.advanceTime(by: .seconds(15 * 86_400))
            #expect(broker.wallClockMilliseconds - before > 14 * 86_400_000)
            while try await client.offsets([place], .earliest)[place]?.offset != Offset(1) {
                try await client.pause(milliseconds: 10)
            }
            #expect(try await producer.send("new", to: .text("t")).offset == Offset(1))
        }
    }

    @Test("a transaction is aborted when its time-out is skipped")
    func transactions() async throws {
        try await BrokerUnderTest.embedded { client, broker in
            var configuration = ProducerConfiguration()
            configuration.transactionalID = "slow"
            configuration.transactionMilliseconds = 300_000
            let producer = try Producer(client, configuration)
            await #expect(throws: ClientError.self) {
                try await producer.withTransaction { _ in
                    try await producer.send("late", to: .text("t"))
                    await broker.advanceTime(by: .seconds(400))
                }
            }
            let state = try await Admin(client).describeTransaction("slow").state
            #expect(state.hasSuffix("Abort"))
        }
    }
}

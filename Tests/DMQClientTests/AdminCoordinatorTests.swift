import Base
import DMQClient
import KafkaProtocol
import Testing

struct AdminCoordinatorTests {
    @Test func `a call waits for a coordinator that does not know its role yet`() async throws {
        let broker = try FakeBroker { api, count in
            api == .deleteGroups && count < 20 ? .refuse(.notCoordinator) : nil
        }
        try await withClient(of: broker) { try await Admin($0).deleteGroup("g") }
        #expect(broker.state.withLock { $0.counts[.deleteGroups] } == 21)
    }

    @Test(arguments: [APIKey.deleteGroups, .describeTransactions])
    func `a call goes to the successor of a coordinator that has failed`(request: APIKey) async throws {
        let hasFailed = Locked(false)
        let first = try FakeBroker { api, _ in
            if api == request { hasFailed.withLock { $0 = true } }
            return hasFailed.withLock { $0 } ? .disconnect : nil
        }
        let second = try FakeBroker(nodeID: 2, cluster: first) { _, _ in
            hasFailed.withLock { $0 } ? nil : .disconnect
        }
        defer { second.stop() }
        try await withClient(of: first) { client in
            try await Admin(client).deleteGroup("g")
            let transaction = try await Admin(client).describeTransaction("x")
            #expect(transaction.state == "Ongoing")
            #expect(transaction.coordinator == 2)
        }
        #expect(hasFailed.withLock { $0 })
    }
}

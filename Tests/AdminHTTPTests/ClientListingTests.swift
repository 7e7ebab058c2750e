import KafkaProtocol
import Testing

@testable import AdminViews

@Suite("The listing of clients")
struct ClientListingTests {
    private typealias Client = DescribeClientsResponse.Client

    private func counters(_ values: [ClientCounter: Int64]) -> [Int64] {
        ClientCounter.allCases.map { values[$0] ?? 0 }
    }

    private func client(_ serial: Int64, _ id: String, open: Int32 = 1, _ values: [ClientCounter: Int64])
        -> Client
    {
        Client(
            serial: serial, clientID: id, user: "ann", host: "::1", connections: open,
            counters: counters(values))
    }

    /// Two readings of one broker with a second between them.
    private func listing(
        _ before: [Client], _ after: [Client], others: [ClientCounter: Int64] = [:], start: Int64 = 0
    )
        -> ClientListing
    {
        var survey = ClientSurvey([.init(id: 1, rack: nil, isFenced: false)], milliseconds: 1_000)
        survey.add(.init(elapsedMilliseconds: 5_000, clients: before, otherCounters: counters([:])), of: 1)
        survey.add(
            .init(
                startTimeMilliseconds: start, elapsedMilliseconds: start == 0 ? 6_000 : 500, clients: after,
                otherCounters: counters(others)), of: 1)
        return ClientListing(survey, .init())
    }

    @Test("An entry that the broker has removed adds only its last counts to the unnamed clients")
    func removedEntries() {
        let found = listing(
            [client(1, "gone", [.otherRequests: 1_000]), client(2, "idle", open: 0, [.otherRequests: 9])],
            [client(2, "idle", open: 0, [.otherRequests: 9]), client(3, "gone", [.otherRequests: 2])],
            others: [.otherRequests: 1_005])
        #expect(found.rows.map { $0.count(.requests) } == [2])
        #expect(found.unnamed.count(.requests) == 5)
    }

    @Test("After a restart the new counts are taken whole, although the serial numbers repeat")
    func restart() {
        let found = listing(
            [client(1, "a", [.otherRequests: 50])], [client(1, "b", [.otherRequests: 7])], start: 9)
        #expect(found.rows.map { $0.rate(.requests) } == [7])
        #expect(!found.survey.isComplete)
    }

    @Test("Each costly habit gets its advice, the most costly first")
    func advice() {
        let churn = (0..<9).map {
            client(
                100 + $0, "producer-\($0)", open: 0,
                [.openedConnections: 1, .closedConnections: 1, .plainBatches: 1])
        }
        let found = listing(
            [],
            churn + [
                client(1, "eager", [.plainBatches: 900, .produceRequests: 900, .producedBytes: 90_000]),
                client(2, "spinner", [.fetchRequests: 800]),
                client(3, "sipper", [.fetchRequests: 700, .fetchedBytes: 9_000]),
                client(4, "committer", [.commitRequests: 200]), client(5, "asker", [.metadataRequests: 20]),
            ])
        #expect(
            found.advice.map(\.client) == ["eager", "spinner", "sipper", "committer", "producer-*", "asker"])
        let settings = ["linger.ms", "fetch.max.wait.ms", "fetch.min.bytes", "auto.commit.interval.ms"]
        #expect(found.advice.map(\.setting) == settings + [nil, "metadata.max.age.ms"])
    }

    @Test("Full batches, many slow instances and a rolling restart get no advice")
    func noAdvice() {
        let found = listing(
            [],
            [
                client(1, "bulk", [.lz4Batches: 5_000, .producedBytes: 5_000 * 16_000]),
                client(2, "fleet", open: 1_000, [.plainBatches: 5_000, .producedBytes: 500_000]),
                client(
                    3, "deployed", open: 9,
                    [.openedConnections: 9, .closedConnections: 9, .fetchRequests: 400]),
            ])
        #expect(found.advice.isEmpty)
    }

    @Test("A client that retries is told of its error, not of its settings")
    func retries() {
        var refused = client(1, "a", [.metadataRequests: 100, .errors: 100])
        refused.errors = [.init(code: ErrorCode.topicAuthorizationFailed.rawValue, count: 100)]
        #expect(
            listing([], [refused]).advice.first?.remedy.firstRange(of: "TOPIC_AUTHORIZATION_FAILED") != nil)
    }

    @Test("The remedy fits the library, wide topics and REST")
    func remedies() {
        func remedy(_ id: String, _ library: String, requests: Int64) -> String? {
            var one = client(1, id, [.plainBatches: 900, .produceRequests: requests])
            one.library = library
            return listing([], [one]).advice.first?.remedy
        }
        let java = "apache-kafka-java 4.3.0"
        #expect(remedy("a", java, requests: 900)?.hasPrefix("raise its linger.ms, and") == true)
        #expect(remedy("a", java, requests: 9)?.hasSuffix("fewer partitions") == true)
        #expect(remedy("a", "sarama 1", requests: 900)?.firstRange(of: "equivalent of linger.ms") != nil)
        #expect(remedy("dmq-rest", "", requests: 900)?.firstRange(of: "HTTP") != nil)
    }

    @Test("Numbered instances and UUIDs have one pattern")
    func patterns() {
        let ids = ["producer-12", "app7.worker", "web-3f2504e0-abcd-11d3-9a0c-0305e82c3301-1", "rdkafka", ""]
        #expect(ids.map(ClientAdvice.pattern) == ["producer-*", "app*.worker", "web-*", "rdkafka", ""])
    }
}

import Base
@_spi(Commands) import DMQClient
internal import KafkaProtocol
import RecordFormat

/// Makes topics, and removes those that it has made, and no others.
final class OwnTopics: Sendable {
    /// Kafka's controller refuses requests that make more than 10,000 metadata records.
    static let partitionsPerRequest = 2_000
    /// How long the brokers may take to create the logs of one such request. A busy one needs over a minute.
    private static let stepMilliseconds: Int64 = 300_000
    static let concurrentCount = 32
    /// A cluster that does not answer in this time is not asked to remove anything.
    static let probeMilliseconds: Int64 = 10_000

    private let client: Client
    private let admin: Admin
    private let topics = Locked<[String]>([])
    private let lastCreation = Locked<Task<[String: Result<CreatedTopic, ClientError>], any Error>?>(nil)

    init(_ client: Client) { (self.client, admin) = (client, Admin(client)) }

    /// The topics that `remove` would delete.
    var names: [String] { topics.withLock { $0 } }

    func adopt(_ names: [String]) {
        topics.withLock { $0 += Set(names).subtracting($0).sorted() }
    }

    func disown(where isForeign: @Sendable (String) -> Bool) {
        topics.withLock { $0.removeAll(where: isForeign) }
    }

    /// Not cancelled with its caller: a deletion that overtook the request would find nothing.
    func create(_ new: [NewTopic]) async throws -> [String: Result<CreatedTopic, ClientError>] {
        let request = Task { [admin] in try await admin.createTopics(new) }
        lastCreation.withLock { $0 = request }
        return try await request.value
    }

    /// How many of a topic's partitions are created with it. `grow` adds the others.
    static func firstPartitionCount(of count: Int) -> Int { (count - 1) % partitionsPerRequest + 1 }

    /// Adds the partitions that did not fit into the request that created a topic.
    func grow(_ name: String, to count: Int) async throws {
        guard count > Self.partitionsPerRequest else { return }
        let step = Self.partitionsPerRequest
        for target in stride(from: Self.firstPartitionCount(of: count) + step, through: count, by: step) {
            try Task.checkCancellation()
            if case .failure(let error)? = try await admin.createPartitions([name: Int32(target)])[name] {
                // A request that is repeated after a lost answer finds its partitions there.
                let found = try? await admin.describeTopics([name])[name]?.get()
                if found?.partitions.count ?? 0 < target { throw error }
            }
            // One step at a time, so that the brokers do not have to create all logs within one time-out.
            try await awaitPartitions(target - step..<target, of: name)
        }
    }

    /// Returns when the leaders of new partitions answer for them. These are spread over all brokers, so no
    /// client is told an earlier number of partitions afterwards.
    private func awaitPartitions(_ numbers: Range<Int>, of name: String) async throws {
        let partitions = numbers.map { TopicPartition(topic: name, partition: Int32($0)) }
        let pauseMilliseconds: Int64 = 100
        var configuration = client.configuration
        configuration.apiMilliseconds = max(configuration.apiMilliseconds, Self.stepMilliseconds)
        var attemptCount = configuration.apiMilliseconds / pauseMilliseconds
        while true {
            // A client remembers the number of partitions that it was told first.
            let probe = try Client(configuration)
            var failure: ClientError?
            do throws(ClientError) { _ = try await probe.offsets(partitions, .latest) } catch {
                failure = error
            }
            await probe.close()
            guard let failure else { return }
            guard case .unknownPartition = failure, attemptCount > 0 else { throw failure }
            attemptCount -= 1
            try await client.pause(milliseconds: pauseMilliseconds)
        }
    }

    /// Waits for a topic and its leaders. While Kafka still creates a log, it may refuse a producer's first
    /// batch and take the second, after which the first is out of order.
    @discardableResult
    func awaitLeaders(of name: String, mayCreate: Bool = false) async throws -> TopicDescription {
        let topic = try await client.topic(
            name, mayCreate: mayCreate, milliseconds: client.configuration.apiMilliseconds)
        _ = try? await client.offsets(topic.topicPartitions, .latest)
        return topic
    }

    /// - Parameter users: removes what uses the topics, and returns its problems.
    /// - Returns: what remains, and why.
    func remove(after users: () async -> [String] = { [] }) async -> [String] {
        if names.isEmpty { return [] }
        do {
            _ = try await admin.within(milliseconds: Self.probeMilliseconds).describeTopics([])
            _ = try await lastCreation.withLock { $0 }?.value
        } catch {
            return leave(because: error)
        }
        var problems = await users()
        let names = topics.withLock { exchange(&$0, with: []) }
        for first in stride(from: 0, to: names.count, by: Self.partitionsPerRequest) {
            let some = Array(names[first..<min(first + Self.partitionsPerRequest, names.count)])
            do throws(ClientError) {
                for case (let name, .failure(let error)) in try await admin.deleteTopics(some) {
                    problems += Self.problems(removing: "topic \(name)", error)
                }
            } catch {
                let subject = "topic \(some[0])" + (names.count - first > 1 ? " with its siblings" : "")
                return problems + Self.problems(removing: subject, error)
            }
        }
        await purge(Set(names))
        return problems
    }

    /// - Returns: what remains.
    func leave(because error: any Error) -> [String] {
        names.prefix(1).map { "topic \($0) and its siblings may remain: \(error)" }
    }

    /// Empty if the subject is gone already.
    static func problems(removing subject: String, _ error: ClientError) -> [String] {
        let isGone = error.code == .groupIDNotFound || error.code == .unknownTopicOrPartition
        return isGone ? [] : ["\(subject) was not removed: \(error)"]
    }

    /// dmq may keep deleted topics for a while, with their records and their names.
    private func purge(_ names: Set<String>) async {
        guard !names.isEmpty, let kept = try? await admin.listDeletedTopics() else { return }
        try? await concurrently(kept.filter { names.contains($0.name) }, limit: Self.concurrentCount) {
            [admin] in
            try await admin.purge($0)
        }
    }
}

extension TopicDescription {
    var topicPartitions: [TopicPartition] {
        partitions.map { TopicPartition(topic: name, partition: $0.partition) }
    }
}

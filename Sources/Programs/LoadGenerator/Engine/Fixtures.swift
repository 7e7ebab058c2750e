import Base
import DMQClient
internal import KafkaProtocol
import RecordFormat

/// The topics and groups of a run. It removes those that it has made, and no others.
final class Fixtures: Sendable {
    /// Kafka's controller refuses requests that make more than 10,000 metadata records.
    private static let partitionsPerRequest = 2_000
    private static let concurrentCount = 32
    /// A cluster that does not answer in this time is not asked to remove anything.
    private static let probeMilliseconds: Int64 = 10_000
    private static let queueStart = "share.auto.offset.reset"
    private static let queueIsolation = "share.isolation.level"

    private let client: Client
    private let admin: Admin
    private let topics = Locked<[String]>([])
    private let groups = Locked<[String]>([])
    private let queues = Locked<[String]>([])
    /// The topic ID that the meeting's topic had when it was first seen.
    private let meetingID = Locked<TopicID?>(nil)
    private let lastCreation = Locked<Task<[String: Result<CreatedTopic, ClientError>], any Error>?>(nil)

    init(_ client: Client) { (self.client, admin) = (client, Admin(client)) }

    /// Makes the topics of a run, and what its groups need.
    func create(_ run: RunState, _ settings: ClientSettings) async throws {
        let workload = run.workload
        if let name = workload.namedTopic { return try await createIfMissing(name, workload) }
        let perRequest = max(1, Self.partitionsPerRequest / workload.partitionCount)
        for first in stride(from: 0, to: workload.topicCount, by: perRequest) {
            try Task.checkCancellation()
            let names = (first..<min(first + perRequest, workload.topicCount)).map(run.topic)
            // The names are new, so a topic that exists is from a request whose answer was lost.
            topics.withLock { $0 += names }
            var refusals: [String: ClientError] = [:]
            for case (let name, .failure(let error)) in try await create(names.map(workload.newTopic))
            where error.code != .topicAlreadyExists {
                refusals[name] = error
            }
            if let error = names.lazy.compactMap({ refusals[$0] }).first {
                topics.withLock { $0.removeAll { refusals[$0].map { $0.code != .requestTimedOut } ?? false } }
                let hint =
                    error.code == .invalidReplicationFactor ? "; choose another number with --replicas" : ""
                throw LoadError.cluster("\(error)\(hint)")
            }
        }
        try await concurrently(topics.withLock { $0 }, limit: Self.concurrentCount) {
            try await self.awaitLeaders(of: $0)
        }
        let names = (0..<workload.subscriptionCount).map(run.group)
        groups.withLock { $0 = names }
        guard workload.reading == .queue else { return }
        queues.withLock { $0 = names }
        let isolation =
            settings.group.fetching.isolation == .readCommitted ? "read_committed" : "read_uncommitted"
        try await concurrently(names, limit: Self.concurrentCount) { [admin] name in
            try await admin.alterSettings(
                of: .group(name),
                [(Self.queueStart, .set("earliest")), (Self.queueIsolation, .set(isolation))])
        }
    }

    /// Not cancelled with its caller: a deletion that overtook the request would find nothing.
    private func create(_ new: [NewTopic]) async throws -> [String: Result<CreatedTopic, ClientError>] {
        let request = Task { [admin] in try await admin.createTopics(new) }
        lastCreation.withLock { $0 = request }
        return try await request.value
    }

    private func createIfMissing(_ name: String, _ workload: Workload) async throws {
        guard workload.writes else { return }
        if case .failure? = try await admin.describeTopics([name])[name] {
            do {
                let made = try await admin.createTopics([workload.newTopic(name)])[name]
                if case .failure(let error)? = made, error.code != .topicAlreadyExists { throw error }
            } catch ClientError.link(.unsupportedAPI) {
                // A broker without admin calls may make topics on demand, with partitions as it likes.
            }
        }
        try await awaitLeaders(of: name, mayCreate: true)
    }

    /// Makes the topic at which load machines meet, unless another of them has.
    func createMeetingPlace(_ name: String, replicaCount: Int16?) async throws {
        switch try await create([NewTopic(name, partitions: 1, replicationFactor: replicaCount)])[name] {
        case .failure(let error)?: if error.code != .topicAlreadyExists { throw error }
        default: adopt(name)
        }
        let id = try await awaitLeaders(of: name).id
        meetingID.withLock { $0 = $0 ?? id }
    }

    /// The machine that has made the topic may have given up and removed it. Its successor was made for this
    /// meeting, perhaps by the producer of a machine that has not noticed.
    func adoptSuccessor(ofMeetingPlace name: String) async {
        guard
            case .success(let topic)? = try? await admin.within(milliseconds: Self.probeMilliseconds)
                .describeTopics([name])[name]
        else { return }
        if meetingID.withLock({ $0 != nil && $0 != topic.id }) { adopt(name) }
    }

    private func adopt(_ name: String) { topics.withLock { if !$0.contains(name) { $0.append(name) } } }

    var hasTopics: Bool { topics.withLock { !$0.isEmpty } }

    /// Waits for a topic and its leaders. While Kafka still creates a log, it may refuse a producer's first
    /// batch and take the second, after which the first is out of order.
    @discardableResult
    private func awaitLeaders(of name: String, mayCreate: Bool = false) async throws -> TopicDescription {
        let topic = try await client.topic(
            name, mayCreate: mayCreate, milliseconds: client.configuration.apiMilliseconds)
        _ = try? await client.offsets(topic.topicPartitions, .latest)
        return topic
    }

    /// - Returns: what remains, and why.
    func remove() async -> [String] {
        guard let first = topics.withLock({ $0.first }) else { return [] }
        do {
            _ = try await admin.within(milliseconds: Self.probeMilliseconds).describeTopics([])
            _ = try await lastCreation.withLock { $0 }?.value
        } catch {
            return ["topic \(first) and its siblings may remain: \(error)"]
        }
        let problems = Locked<[String]>([])
        let note: @Sendable (String, ClientError) -> Void = { subject, error in
            if error.code == .groupIDNotFound || error.code == .unknownTopicOrPartition { return }
            problems.withLock { $0.append("\(subject) was not removed: \(error)") }
        }
        try? await concurrently(groups.withLock { $0 }, limit: Self.concurrentCount) { [admin] name in
            do throws(ClientError) { try await admin.deleteGroup(name) } catch {
                note("group \(name)", error)
            }
        }
        try? await concurrently(queues.withLock { $0 }, limit: Self.concurrentCount) { [admin] name in
            try await admin.alterSettings(
                of: .group(name), [(Self.queueStart, .delete), (Self.queueIsolation, .delete)])
        }
        let names = topics.withLock { exchange(&$0, with: []) }
        for first in stride(from: 0, to: names.count, by: Self.partitionsPerRequest) {
            let some = Array(names[first..<min(first + Self.partitionsPerRequest, names.count)])
            do throws(ClientError) {
                for case (let name, .failure(let error)) in try await admin.deleteTopics(some) {
                    note("topic \(name)", error)
                }
            } catch {
                note("topic \(some[0])" + (names.count - first > 1 ? " with its siblings" : ""), error)
                return problems.withLock { $0 }
            }
        }
        await purge(Set(names))
        return problems.withLock { $0 }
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

extension Workload {
    fileprivate func newTopic(_ name: String) -> NewTopic {
        NewTopic(
            name, partitions: Int32(partitionCount), replicationFactor: replicaCount, settings: topicSettings)
    }
}

extension TopicDescription {
    var topicPartitions: [TopicPartition] {
        partitions.map { TopicPartition(topic: name, partition: $0.partition) }
    }
}

import Base
import DMQClient
internal import KafkaProtocol
import RecordFormat

/// The topics and groups of a run. It removes those that it has made, and no others.
final class Fixtures: Sendable {
    private static let concurrentCount = OwnTopics.concurrentCount
    private static let queueStart = "share.auto.offset.reset"
    private static let queueIsolation = "share.isolation.level"

    let topics: OwnTopics
    private let admin: Admin
    private let groups = Locked<[String]>([])
    private let queues = Locked<[String]>([])

    init(_ client: Client) { (topics, admin) = (OwnTopics(client), Admin(client)) }

    /// Makes the topics of a run, and what its groups need.
    func create(_ run: RunState, _ settings: ClientSettings) async throws {
        let workload = run.workload
        if let name = workload.namedTopic { return try await createIfMissing(name, workload) }
        let perRequest = max(1, OwnTopics.partitionsPerRequest / workload.partitionCount)
        for first in stride(from: 0, to: workload.topicCount, by: perRequest) {
            try Task.checkCancellation()
            try await create((first..<min(first + perRequest, workload.topicCount)).map(run.topic), workload)
        }
        for name in topics.names { try await topics.grow(name, to: workload.partitionCount) }
        try await concurrently(topics.names, limit: Self.concurrentCount) { [topics] in
            try await topics.awaitLeaders(of: $0)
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

    private func create(_ names: [String], _ workload: Workload) async throws {
        // The names are new, so a topic that exists is from a request whose answer was lost.
        topics.adopt(names)
        let results = try await topics.create(names.map(workload.newTopic))
        let refusals = results.compactMapValues { result -> ClientError? in
            guard case .failure(let error) = result, error.code != .topicAlreadyExists else { return nil }
            return error
        }
        guard let error = names.lazy.compactMap({ refusals[$0] }).first else { return }
        topics.disown { refusals[$0].map { $0.code != .requestTimedOut } ?? false }
        let hint = error.code == .invalidReplicationFactor ? "; choose another number with --replicas" : ""
        throw LoadError.cluster("\(error)\(hint)")
    }

    private func createIfMissing(_ name: String, _ workload: Workload) async throws {
        guard workload.writes else { return }
        if case .failure? = try await admin.describeTopics([name])[name] {
            do {
                let made = try await admin.createTopics([workload.newTopic(name)])[name]
                if case .failure(let error)? = made, error.code != .topicAlreadyExists { throw error }
                if case .success? = made { try await topics.grow(name, to: workload.partitionCount) }
            } catch ClientError.link(.unsupportedAPI) {
                // A broker without admin calls may make topics on demand, with partitions as it likes.
            }
        }
        try await topics.awaitLeaders(of: name, mayCreate: true)
    }

    /// - Returns: what remains, and why.
    func remove() async -> [String] { await topics.remove(after: removeGroups) }

    private func removeGroups() async -> [String] {
        let problems = Locked<[String]>([])
        try? await concurrently(groups.withLock { $0 }, limit: Self.concurrentCount) { [admin] name in
            do throws(ClientError) { try await admin.deleteGroup(name) } catch {
                problems.withLock { $0 += OwnTopics.problems(removing: "group \(name)", error) }
            }
        }
        try? await concurrently(queues.withLock { $0 }, limit: Self.concurrentCount) { [admin] name in
            try await admin.alterSettings(
                of: .group(name), [(Self.queueStart, .delete), (Self.queueIsolation, .delete)])
        }
        return problems.withLock { $0 }
    }
}

extension Workload {
    fileprivate func newTopic(_ name: String) -> NewTopic {
        NewTopic(
            name, partitions: Int32(OwnTopics.firstPartitionCount(of: partitionCount)),
            replicationFactor: replicaCount, settings: topicSettings)
    }
}

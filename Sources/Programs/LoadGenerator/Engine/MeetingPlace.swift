import Base
@_spi(Commands) import DMQClient
internal import KafkaProtocol
import RecordFormat
import SystemIO

/// The topic at which load machines meet. The machine that has made it removes it.
final class MeetingPlace: Sendable {
    /// One attempt to meet. Each begins to read where this machine first arrived, because the others may
    /// have chosen it for a greeting of an earlier attempt.
    struct Visit {
        let partition: TopicPartition
        let topicID: TopicID?
        let start: StartPosition
        /// Where the log ended when the attempt began.
        let end: Offset
    }

    private static let attemptCount = 5

    let machineID = SystemRandom.seed()
    let topics: OwnTopics
    private let client: Client
    private let admin: Admin
    private let arrival = Locked<(topicID: TopicID?, offset: Offset)?>(nil)
    /// The topic ID that the topic had when it was first seen.
    private let firstID = Locked<TopicID?>(nil)

    init(_ client: Client) { (self.client, topics, admin) = (client, OwnTopics(client), Admin(client)) }

    /// Makes the topic, and waits there for the other machines.
    func gather(at topic: String, _ conductor: Conductor, _ setup: LoadSetup) async throws {
        for attempt in 1... {
            do {
                try await conductor.together("connecting") { [self] in
                    try await create(topic, replicaCount: setup.workload.replicaCount)
                }
                try await conductor.meet(at: topic, self, count: setup.machineCount, purpose: setup.purpose)
                return await adoptSuccessor(of: topic)
            } catch let error as ClientError where attempt < Self.attemptCount && error.meansTopicIsGone {
                // The machine that had made it has given up, or has ended an earlier run.
                try await client.pause(milliseconds: 500)
            } catch LoadError.interrupted {
                await adoptSuccessor(of: topic)
                throw LoadError.interrupted
            }
        }
    }

    /// Makes the topic, unless another machine has.
    private func create(_ name: String, replicaCount: Int16?) async throws {
        let new = NewTopic(name, partitions: 1, replicationFactor: replicaCount)
        switch try await topics.create([new])[name] {
        case .failure(let error)?: if error.code != .topicAlreadyExists { throw error }
        default: topics.adopt([name])
        }
        let id = try await topics.awaitLeaders(of: name).id
        firstID.withLock { $0 = $0 ?? id }
    }

    func visit(_ name: String) async throws -> Visit {
        let partition = TopicPartition(topic: name, partition: 0)
        let topicID = try await admin.describeTopics([name])[name]?.get().id
        let end = try await client.offsets([partition], .latest)[partition]?.offset ?? .zero
        // Records before the first arrival are from earlier runs.
        let first = arrival.withLock { known in
            let first = known ?? (topicID, end)
            known = first
            return first
        }
        let start: StartPosition = first.topicID == topicID ? .offset(first.offset) : .earliest
        return Visit(partition: partition, topicID: topicID, start: start, end: end)
    }

    /// Throws if the topic has a successor, in which a consumer would go on at its old offset.
    func checkLasts(_ visit: Visit) async throws(ClientError) {
        let name = visit.partition.topic
        guard let current = await currentID(of: name), current != visit.topicID else { return }
        throw .unknownPartition(topic: name, partition: nil, reason: "it was deleted and created again")
    }

    private func currentID(of name: String) async -> TopicID? {
        let probe = admin.within(milliseconds: OwnTopics.probeMilliseconds)
        return try? await probe.describeTopics([name])[name]?.get().id
    }

    /// The machine that has made the topic may have given up and removed it. Its successor was made for this
    /// meeting, perhaps by the producer of a machine that has not noticed.
    private func adoptSuccessor(of name: String) async {
        guard let current = await currentID(of: name) else { return }
        if firstID.withLock({ $0 != nil && $0 != current }) { topics.adopt([name]) }
    }
}

extension ClientError {
    fileprivate var meansTopicIsGone: Bool {
        switch self {
        case .positionOutOfRange, .unknownPartition: true
        default: code == .unknownTopicOrPartition || code == .unknownTopicID
        }
    }
}

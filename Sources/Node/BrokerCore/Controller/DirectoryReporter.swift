internal import Base
internal import KafkaProtocol
internal import RaftController
internal import RecordFormat

/// Reports in which log directories the replicas of this node lie, if the metadata say something else
/// (KIP-858): the controller then knows which partitions a failed directory affects. On the first lane.
final class DirectoryReporter: @unchecked Sendable {
    // @unchecked: touched on the first lane only.

    private struct Place: Hashable {
        let topicID: TopicID
        let partition: Int32
    }

    private let core: LaneCore
    private unowned let host: ControllerHost
    /// Bounded by the partitions of the node.
    private var waiting: [Place: DirectoryID] = [:]
    private var isAsking = false

    /// Of one request; the rest goes with the next.
    private static let batchCount = 1000
    private static let pauseMilliseconds: Int64 = 1_000
    /// How long an active controller is looked for.
    private static let searchMilliseconds: Int64 = 10_000

    init(_ core: LaneCore, _ host: ControllerHost) {
        self.core = core
        self.host = host
    }

    func note(_ partition: Int32, of topicID: TopicID, in directory: DirectoryID) {
        waiting[Place(topicID: topicID, partition: partition)] = directory
        send()
    }

    private func send() {
        if isAsking || waiting.isEmpty { return }
        isAsking = true
        let batch = Array(waiting.prefix(Self.batchCount))
        for (place, _) in batch { waiting[place] = nil }
        let assignments = batch.map {
            AssignReplicas.Assignment(
                topicID: $0.key.topicID, partition: $0.key.partition, directory: $0.value)
        }
        let command = AssignReplicas(
            brokerID: core.nodeID, brokerEpoch: host.membership.epoch, assignments)
        host.send(command, milliseconds: Self.searchMilliseconds) { [weak self] result in
            self?.handleResponse(result, assignments)
        }
    }

    private func handleResponse(
        _ result: Result<[CommandRefusal?], CommandRefusal>, _ assignments: [AssignReplicas.Assignment]
    ) {
        isAsking = false
        // Refusals of single partitions mean that they were deleted.
        guard case .failure(let refusal) = result else { return send() }
        // The cluster's metadata version has no field for it.
        if refusal.code == .unsupportedVersion { return waiting.removeAll() }
        core.logger.log(
            .debug, "log directories of replicas not reported yet",
            [LogField("error", refusal.code), LogField("reason", refusal.message)])
        for one in assignments {
            let place = Place(topicID: one.topicID, partition: one.partition)
            if waiting[place] == nil { waiting[place] = one.directory }
        }
        _ = core.lane.schedule(afterMilliseconds: Self.pauseMilliseconds) { [weak self] in
            self?.send()
        }
    }
}

extension AssignReplicas: BrokerCommand {
    func request(clusterID: String) -> AssignReplicasToDirsRequest {
        AssignReplicasToDirsRequest(
            brokerID: brokerID, brokerEpoch: brokerEpoch,
            directories: Dictionary(grouping: assignments, by: \.directory).map { directory, assignments in
                .init(
                    id: directory.rawValue,
                    topics: Dictionary(grouping: assignments, by: \.topicID).map { id, assignments in
                        .init(
                            topicID: id, partitions: assignments.map { .init(partitionIndex: $0.partition) })
                    })
            })
    }

    /// The outcomes are in the order of the answer.
    func outcome(_ response: AssignReplicasToDirsResponse) throws(CommandRefusal) -> [CommandRefusal?] {
        try CommandRefusal.check(response.errorCode)
        return response.directories.flatMap(\.topics).flatMap(\.partitions).map { partition in
            partition.errorCode == .none
                ? nil : CommandRefusal(partition.errorCode, partition.errorCode.message)
        }
    }
}

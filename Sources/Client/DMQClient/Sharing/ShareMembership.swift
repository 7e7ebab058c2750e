internal import KafkaProtocol
internal import NodeLinks
internal import RecordFormat
internal import SystemIO
internal import Transport

/// The heartbeats of a member of a share group. Locks do not depend on the membership, so a member that was
/// removed just joins again. On the client's lane.
final class ShareMembership {
    let memberID: String
    private(set) var assignment: [SharedPartition] = []
    private let configuration: ShareConsumerConfiguration
    private let coordinator: CoordinatorLink
    private var epoch = ShareMembership.joiningEpoch
    private var hasJoined = false
    private var pauseMilliseconds: Int64 = 1000
    /// Nil unless the member sends heartbeats.
    private var report: ((ClientError?) -> Void)?

    private static let joiningEpoch: Int32 = 0
    private static let leavingEpoch: Int32 = -1

    init(_ core: ClientCore, _ configuration: ShareConsumerConfiguration) {
        let (high, low) = SystemRandom.identifier()
        memberID = UniqueID(high: high, low: low).description
        self.configuration = configuration
        coordinator = CoordinatorLink(core, .group(configuration.groupID))
    }

    /// - Parameter report: called after each heartbeat, with an error that the reader has to know.
    func join(_ report: @escaping (ClientError?) -> Void) {
        self.report = report
        beat()
    }

    private func beat() {
        if report == nil { return }
        // With the subscription in it, the response has the assignment even if an earlier one was lost.
        let request = ShareGroupHeartbeatRequest(
            groupID: configuration.groupID, memberID: memberID, memberEpoch: epoch,
            subscribedTopicNames: configuration.topics)
        coordinator.call(request, code: { $0.errorCode }) { [self] result in
            guard let report else { return }
            switch result {
            case .success(let answer): report(apply(answer))
            case .failure(let error): report(hasJoined && error.isRetriable ? nil : error)
            }
            coordinator.core.lane.schedule(afterMilliseconds: pauseMilliseconds) { [weak self] in self?.beat()
            }
        }
    }

    private func apply(_ answer: Answer<ShareGroupHeartbeatResponse>) -> ClientError? {
        let body = answer.body
        if body.errorCode == .unknownMemberID || body.errorCode == .fencedMemberEpoch {
            epoch = Self.joiningEpoch
            return nil
        }
        guard body.errorCode == .none else {
            return .refused(
                broker: answer.node, api: .shareGroupHeartbeat, subject: "\(coordinator.key)",
                code: body.errorCode, message: body.errorMessage)
        }
        (epoch, hasJoined) = (body.memberEpoch, true)
        pauseMilliseconds = Int64(max(body.heartbeatIntervalMilliseconds, 1))
        if let topics = body.assignment?.topicPartitions {
            assignment = topics.flatMap { topic in
                topic.partitions.map { SharedPartition(topicID: topic.topicID, index: $0) }
            }
        }
        return nil
    }

    /// If it fails, the coordinator removes the member after the session time-out.
    func leave(_ done: @escaping () -> Void) {
        report = nil
        coordinator.interrupt()
        let request = ShareGroupHeartbeatRequest(
            groupID: configuration.groupID, memberID: memberID, memberEpoch: Self.leavingEpoch)
        let limits = CallLimits(milliseconds: coordinator.core.configuration.unavailableMilliseconds)
        coordinator.call(request, limits: limits, code: { $0.errorCode }) { _ in done() }
    }

    func stop() {
        report = nil
        coordinator.close()
    }
}

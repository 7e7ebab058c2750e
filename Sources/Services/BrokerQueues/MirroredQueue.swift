internal import BrokerCore
internal import ClusterMetadata
internal import Coordinators
internal import KafkaProtocol
internal import Mirror
internal import RecordFormat

/// Gives a share group the start offsets that it has at the source, at the broker that coordinates it.
struct MirroredQueue {
    let broker: BrokerLane
    let group: MirrorProgressRequest.Group

    /// A greater offset that workers have reached here stays while the group stands still at the source.
    /// - Parameter done: gets OFFSET_OUT_OF_RANGE in that case, and NON_EMPTY_GROUP if members prevent a
    ///   change.
    func store(_ done: @escaping (ErrorCode) -> Void) {
        guard broker.core.metadata.level(of: .shareVersion) > 0 else { return done(.unsupportedVersion) }
        QueueOffsets(broker: broker, group: group.groupID).ask(.list) {
            store(isMirrored: $0.isMirrored, done)
        }
    }

    private func store(isMirrored: Bool, _ done: @escaping (ErrorCode) -> Void) {
        let inspector = QueueInspector(broker: broker, group: group.groupID)
        gatherAnswers(to: group.commits) {
            inspector.position(in: Self.partition($0), done: $1)
        } done: { (positions: [QueueInspector.Position]) in
            var outcome = ErrorCode.none
            var changes: [MirrorProgressRequest.Commit] = []
            for (commit, present) in zip(group.commits, positions) {
                // Until the leader has seen the state, it may still be cut back.
                guard present.errorCode == .none, present.lag >= 0 || present.startOffset < .zero,
                    broker.core.metadata.mirrors.topics[commit.topicID]?.stage.follows == true
                else { return done(.coordinatorNotAvailable) }
                if commit.offset < present.startOffset, !commit.mayRewind, !isMirrored {
                    outcome = .offsetOutOfRange
                } else if commit.offset != present.startOffset {
                    changes.append(commit)
                }
            }
            apply(changes, replacesAll: outcome == .none) { done($0 == .none ? outcome : $0) }
        }
    }

    private func apply(
        _ changes: [MirrorProgressRequest.Commit], replacesAll: Bool, _ done: @escaping (ErrorCode) -> Void
    ) {
        if changes.isEmpty { return done(.none) }
        let offsets = QueueOffsets(broker: broker, group: group.groupID)
        offsets.ask(.add(changes.map(\.topicID), as: .mirror(replacesAll: replacesAll))) { known in
            guard known.code == .none else { return done(known.code) }
            gatherAnswers(to: changes) {
                offsets.apply(
                    .initialize(stateEpoch: known.groupEpoch, startOffset: $0.offset), to: Self.partition($0),
                    done: $1)
            } done: { (codes: [ErrorCode]) in
                done(codes.first { $0 != .none } ?? .none)
            }
        }
    }

    private static func partition(_ commit: MirrorProgressRequest.Commit) -> TopicPartition {
        TopicPartition(topic: commit.topic, partition: commit.partitionIndex)
    }
}

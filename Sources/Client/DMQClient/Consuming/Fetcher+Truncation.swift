internal import Base
internal import KafkaProtocol
internal import NodeLinks
internal import RecordFormat
internal import Transport

/// Truncation detection (KIP-320). After an unclean election the new leader may lack records that the
/// consumer has read, and have others at their offsets. So before the first fetch from a new leader the
/// consumer asks where the leader epoch of its last record ends.
extension Fetcher {
    private struct Question {
        let position: FetchPosition
        let topicID: TopicID
        let leaderEpoch: LeaderEpoch
    }

    /// Older versions need a permission on the cluster, which consumers do not have.
    private static let epochVersions = 3...OffsetForLeaderEpochRequest.versions.upperBound

    /// Asks a leader whether its log has the records before the positions.
    /// - Parameter partitions: with their leader epochs in the metadata.
    /// - Returns: when to try again for partitions that could not be asked about.
    func validate(_ partitions: [TopicPartition: LeaderEpoch], at node: Int32) -> UInt64 {
        var questions: [TopicPartition: Question] = [:]
        var next = UInt64.max
        let connection = core.connection(node)
        for (partition, leaderEpoch) in partitions {
            guard let state = assigned[partition], let offset = state.position else { continue }
            if connection == nil || state.epoch > leaderEpoch {
                waitForMetadata(partition)
                next = min(next, assigned[partition]?.retryAt ?? .max)
                continue
            }
            assigned[partition]?.isResolving = true
            questions[partition] = Question(
                position: FetchPosition(offset: offset, epoch: state.epoch),
                topicID: core.metadata.topics[partition.topic]?.id ?? .none, leaderEpoch: leaderEpoch)
        }
        if let connection, !questions.isEmpty { ask(questions, connection) }
        return next
    }

    /// A former leader does not know the position's epoch, and would report a truncation. If no metadata
    /// reaches that epoch, it is from another topic or cluster, and is ignored.
    private func waitForMetadata(_ partition: TopicPartition) {
        let since = assigned[partition]?.isAheadSince ?? core.lane.now
        assigned[partition]?.isAheadSince = since
        if (core.lane.now - since) / 1_000_000 >= UInt64(clamping: core.configuration.requestMilliseconds) {
            assigned[partition]?.epoch = .none
        }
        lookupFailed(
            partition, .unavailable(partition, reason: "its current leader is not known"), since: since)
    }

    private func ask(_ questions: [TopicPartition: Question], _ connection: NodeLink) {
        let request = OffsetForLeaderEpochRequest(
            replicaID: -1,
            topics: Dictionary(grouping: questions, by: \.key.topic).map { topic, questions in
                .init(
                    topic: topic,
                    partitions: questions.map {
                        .init(
                            partition: $0.key.partition, currentLeaderEpoch: $0.value.leaderEpoch,
                            leaderEpoch: $0.value.position.epoch)
                    })
            })
        let (number, start) = (assignment, core.lane.now)
        core.send(request, to: connection, versions: Self.epochVersions, isRepeatable: true) {
            [weak self] result in
            guard let self, number == assignment else { return }
            for (partition, question) in questions {
                // Without a position it was moved in the meantime, and a lookup is in flight.
                guard let state = assigned[partition], let offset = state.position else { continue }
                assigned[partition]?.isResolving = false
                if FetchPosition(offset: offset, epoch: state.epoch) != question.position { continue }
                switch result.flatMap({ Self.end(of: partition, in: $0) }) {
                case .success(let end): compare(partition, question, end)
                case .failure(.link(.unsupportedAPI)): assigned[partition]?.epoch = .none
                case .failure(let error): lookupFailed(partition, error, since: start)
                }
            }
            pump()
        }
    }

    private static func end(
        of partition: TopicPartition, in answer: Answer<OffsetForLeaderEpochResponse>
    ) -> Result<FetchPosition, ClientError> {
        let topic = answer.body.topics.first { $0.topic == partition.topic }
        guard let found = topic?.partitions.first(where: { $0.partition == partition.partition }) else {
            return .failure(
                .malformed(
                    node: answer.node, api: .offsetForLeaderEpoch,
                    reason: "\(partition) is missing in the response"))
        }
        if found.errorCode == .none {
            return .success(FetchPosition(offset: found.endOffset, epoch: found.leaderEpoch))
        }
        return .failure(
            .refused(
                broker: answer.node, api: .offsetForLeaderEpoch, subject: "\(partition)",
                code: found.errorCode,
                message: nil))
    }

    /// - Parameter end: where the position's epoch ends in the leader's log; negative if it is unknown there.
    private func compare(_ partition: TopicPartition, _ question: Question, _ end: FetchPosition) {
        let offset = question.position.offset
        let isKnown = end.offset >= .zero && end.epoch.rawValue >= 0
        if isKnown && end.offset >= offset {
            assigned[partition]?.validation = (question.topicID, question.leaderEpoch)
            return
        }
        // The reader may not have seen any of the lost records: its own position is validated next.
        if let unread = queue.drop([partition])[partition] {
            assigned[partition]?.move(to: unread)
            return
        }
        core.configuration.log.log(
            .warn, "log truncated before the consumer's position",
            [LogField("partition", partition), LogField("position", offset), LogField("end", end.offset)])
        guard isKnown, configuration.resetPosition != nil else { return reset(partition, offset) }
        assigned[partition]?.move(to: end)
        assigned[partition]?.validation = (question.topicID, question.leaderEpoch)
    }
}

internal import Base
internal import KafkaProtocol
internal import RecordFormat
internal import Transport

/// Finds the offsets at which partitions begin.
extension Fetcher {
    /// Continues at the `resetPosition` after an offset that is not in the log.
    func reset(_ partition: TopicPartition, _ offset: Offset) {
        guard let start = configuration.resetPosition else {
            return fail(partition, .positionOutOfRange(partition, offset))
        }
        assigned[partition]?.restart(at: start)
        assigned[partition]?.lostPosition = offset
    }

    /// Reports a reset, and the offsets that it has passed over.
    private func reportGap(in partition: TopicPartition) {
        guard let position = assigned[partition]?.position,
            let lost = assigned[partition]?.lostPosition.take()
        else { return }
        core.configuration.log.log(
            .warn, "the consumer's position is not in the log",
            [LogField("partition", partition), LogField("position", lost), LogField("next", position)])
        if lost < position { configuration.recordsSkipped?(partition, lost..<position) }
    }

    /// Looks up the offsets of start positions.
    func resolve(_ partitions: [TopicPartition], at node: Int32) {
        var byKind: [OffsetQuery: [TopicPartition]] = [:]
        for partition in partitions {
            guard let state = assigned[partition] else { continue }
            assigned[partition]?.isResolving = true
            byKind[OffsetQuery(state.start), default: []].append(partition)
        }
        let number = assignment
        let start = core.lane.now
        for (query, asked) in byKind {
            OffsetLookup.ask(
                core, asked, query, isolation: configuration.isolation, at: node,
                milliseconds: core.configuration.requestMilliseconds
            ) { [weak self] results in
                guard let self, number == assignment else { return }
                for (partition, result) in results { resolved(partition, result, query, since: start) }
                pump()
            }
        }
    }

    private func resolved(
        _ partition: TopicPartition, _ result: Result<FoundOffset, ClientError>, _ query: OffsetQuery,
        since start: UInt64
    ) {
        // The reader may have moved the partition in the meantime.
        guard let state = assigned[partition], state.isResolving, state.position == nil,
            OffsetQuery(state.start) == query
        else { return }
        assigned[partition]?.isResolving = false
        switch result {
        case .success(let found):
            switch state.start {
            case .last(let count):
                // If the log may have fewer records, the log start offset is needed.
                if found.offset.rawValue - count > 0, count >= 0 {
                    assigned[partition]?.position = Offset(max(0, found.offset.rawValue - count))
                    clamp(partition)
                } else {
                    assigned[partition]?.start = .earliest
                }
            case .timestamp where found.offset.rawValue < 0: assigned[partition]?.start = .latest
            default:
                assigned[partition]?.move(to: FetchPosition(offset: found.offset, epoch: found.leaderEpoch))
                reportGap(in: partition)
            }
        case .failure(let error):
            lookupFailed(partition, error, since: start)
        }
    }

    /// Asks again after a pause, unless the error is final.
    func lookupFailed(_ partition: TopicPartition, _ error: ClientError, since start: UInt64) {
        guard error.isRetriable || error.code == .fencedLeaderEpoch else { return fail(partition, error) }
        noteOutage(partition, error, since: start)
        core.metadata.markStale()
        pause(partition)
    }

    /// Moves a position before the log start offset to the log start offset.
    private func clamp(_ partition: TopicPartition) {
        guard let leader = core.metadata.leader(of: partition)?.leader else { return }
        assigned[partition]?.isResolving = true
        let number = assignment
        OffsetLookup.ask(
            core, [partition], .earliest, isolation: configuration.isolation, at: leader,
            milliseconds: core.configuration.requestMilliseconds
        ) { [weak self] results in
            guard let self, number == assignment else { return }
            assigned[partition]?.isResolving = false
            if case .success(let found) = results[partition], let position = assigned[partition]?.position {
                assigned[partition]?.position = max(position, found.offset)
            }
            reportGap(in: partition)
            pump()
        }
    }
}

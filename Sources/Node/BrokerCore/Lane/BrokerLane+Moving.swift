internal import Base
internal import LogStorage
package import RecordFormat
internal import Replication
internal import Transport

// Moving a partition to another lane; `LaneMove` has the phases.
//
// The order of a producer's requests follows from the order of inboxes. A lane confirms the new route behind
// all that it has sent to the old lane, and the old lane appends all of that before it hands the replica
// over. The new lane holds later requests until then.
extension BrokerLane {
    /// Moves this broker's replica of a partition to the lane with that index. Call it on any lane. An order
    /// that makes no sense now is ignored.
    package func moveToLane(_ partition: TopicPartition, _ lane: Int) {
        // Coordinators keep their state on the lane of their partition.
        guard siblings.all.indices.contains(lane), !partition.topic.utf8.starts(with: "__".utf8) else {
            return
        }
        owner(of: partition).perform { $0.beginMove(of: partition, to: lane) }
    }

    // MARK: On the old lane

    private func beginMove(of partition: TopicPartition, to target: Int) {
        guard target != index, outgoing[partition] == nil, outgoing.count < LaneMove.concurrencyLimit,
            mayMove(partition)
        else { return }
        outgoing[partition] = LaneMove(to: target, laneCount: placement.laneCount, now: core.lane.now)
        core.logs.beginLeavingLane(partition)
        advanceMove(of: partition, afterMilliseconds: 0)
    }

    private func mayMove(_ partition: TopicPartition) -> Bool {
        guard hasBegun, !handover.isActive, let log = core.logs[partition] else { return false }
        if services.contains(where: { $0.pins(partition) }) { return false }
        return log.directory.failure == nil && core.logs.announcedTarget(of: partition) == nil
    }

    /// By a timer, so that it runs on the lane's own thread and outside of other work.
    private func advanceMove(of partition: TopicPartition, afterMilliseconds pause: Int64) {
        core.lane.schedule(afterMilliseconds: pause) { [weak self] in self?.advanceMove(of: partition) }
    }

    private func advanceMove(of partition: TopicPartition) {
        guard var move = outgoing[partition] else { return }
        let readiness = move.isCommitted ? drain(partition) : prepare(partition)
        let step = move.advance(readiness, now: core.lane.now)
        outgoing[partition] = move
        let target = siblings.all[move.target]
        switch step {
        case .lookAgain(let pause): advanceMove(of: partition, afterMilliseconds: pause)
        case .giveUp:
            outgoing[partition] = nil
            core.logs.cancelLeavingLane(partition)
            core.logger.log(
                .info, "partition stays on its lane",
                [LogField("partition", partition), LogField("lane", index)])
        case .reroute: target.perform { [self] in $0.expect(partition, from: self) }
        case .transfer: transfer(partition, to: target)
        }
    }

    private func prepare(_ partition: TopicPartition) -> LaneMove.Readiness {
        guard mayMove(partition) else { return .unfit }
        let isPrepared = core.logs.prepareToLeaveLane(partition, cleaner: core.cleaner)
        return isPrepared && !core.replicas.awaitsAnswers(partition) && !holdsRecords(of: partition)
            ? .ready : .busy
    }

    /// The replica follows the metadata meanwhile, so it may have another role or log than before, or none.
    private func drain(_ partition: TopicPartition) -> LaneMove.Readiness {
        let isSuspended = core.replicas.suspend(partition)
        let isPrepared = core.logs.prepareToLeaveLane(partition, cleaner: core.cleaner)
        return isSuspended && isPrepared && core.logs.isAtRest(partition) && !holdsRecords(of: partition)
            ? .ready : .busy
    }

    /// Whether records have reached this lane and are not appended yet.
    private func holdsRecords(of partition: TopicPartition) -> Bool {
        handover.hasRecords(of: partition) || serviceHoldsRecords(of: partition)
    }

    package func serviceHoldsRecords(of partition: TopicPartition) -> Bool {
        services.contains { $0.holdsRecords(of: partition) }
    }

    private func noteRerouted(_ partition: TopicPartition) {
        if outgoing[partition]?.noteRerouted() == true { advanceMove(of: partition, afterMilliseconds: 0) }
    }

    private func transfer(_ partition: TopicPartition, to target: BrokerLane) {
        outgoing[partition] = nil
        siblings.transfers.noteBegun()
        core.coldReads.noteDeparture()
        let replica = core.replicas.detach(partition) { [lane = core.lane] step in
            nonisolated(unsafe) let step = step
            // Refused if this lane has ended; then its requests need no answers.
            _ = lane.submit { step() }
        }
        // By way of the first lane, which publishes the metadata. All that this lane has applied is then in
        // the target's inbox ahead of the replica, which therefore never goes back to older metadata.
        let isSent = siblings.first.core.lane.submit { [source = index] in
            if !target.core.lane.submit({ target.receive(replica, of: partition, from: source) }) {
                replica.abandon()
            }
        }
        if !isSent { replica.abandon() }
    }

    // MARK: On the new lane

    /// Begins to hold the work for a partition, and has all lanes send it here.
    func expect(_ partition: TopicPartition, from source: BrokerLane) {
        let timers = IncomingPartitions.Use.allCases.map { use in
            core.lane.schedule(afterMilliseconds: use.holdMilliseconds) { [weak self] in
                for work in self?.incoming.stopHolding(use, of: partition) ?? [] { work() }
            }
        }
        incoming.expect(partition, timers: timers)
        for lane in siblings.all {
            lane.perform { [target = index] lane in
                lane.placement.move(partition, to: target)
                lane.assignments?.noteMove(of: partition, to: target)
                source.perform { $0.noteRerouted(partition) }
            }
        }
    }

    private func receive(_ replica: DetachedReplica, of partition: TopicPartition, from source: Int) {
        let (held, timers) = incoming.remove(partition)
        for timer in timers { core.lane.cancel(timer) }
        core.replicas.attach(replica, now: core.monotonicTime)
        siblings.transfers.noteEnded()
        roles.applyMetadata(to: partition)
        core.logger.log(
            .info, "partition moved to another lane",
            [LogField("partition", partition), LogField("from", source), LogField("to", index)])
        for work in held { work() }
    }

    /// Runs `work` when none of the partitions is on its way to this lane: usually at once.
    func afterArrival(
        of partitions: some Collection<TopicPartition>, for use: IncomingPartitions.Use,
        _ work: @escaping () -> Void
    ) {
        guard !incoming.isEmpty, let awaited = partitions.first(where: { incoming.holds(use, of: $0) }) else {
            return work()
        }
        incoming.hold(use, of: awaited) { [self] in afterArrival(of: partitions, for: use, work) }
    }
}

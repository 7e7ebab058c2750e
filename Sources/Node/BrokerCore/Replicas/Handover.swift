internal import Base
internal import KafkaProtocol
internal import LogStorage
internal import NodeLinks
package import RecordFormat
internal import Replication
internal import SystemIO
internal import Transport

/// Records of producers while this broker hands its partitions over to others (controlled shutdown). On one
/// lane.
///
/// A producer that gets NOT_LEADER_OR_FOLLOWER sends its records again after a pause, 100 ms with most
/// clients. Instead, records wait here until the partition has its new leader, and are forwarded to it. The
/// response names the new leader, so that the producer goes there with its next records.
///
/// | state | records of a partition that is led here | of one that another broker leads |
/// | --- | --- | --- |
/// | inactive | appended | refused |
/// | holding | wait | forwarded |
/// | forwarding | appended | forwarded |
///
/// A forwarded batch must not overtake one that was refused. So records are forwarded only for partitions
/// whose earlier records all in-sync replicas have, and only to the first new leader
/// (docs/decisions/0018-handover.md).
///
/// Holding ends after `holdMilliseconds`, as the controller may have no other leader for a partition. Records
/// for such a partition wait too: it has no leader once the broker may stop, and records that were appended
/// but not acknowledged would be refused.
///
/// Records also wait here during the planned election of a single partition (`LeaderReplica.holdsAppends`).
/// They are refused afterwards, and not forwarded.
package final class Handover {
    private enum State { case inactive, holding, forwarding }

    private let core: LaneCore
    private var state = State.inactive
    private var held: [TopicPartition: [() -> Void]] = [:] { didSet { holdsAny = !held.isEmpty } }
    /// Stored, so that an append need not load the table.
    private var holdsAny = false
    private var routes: [TopicPartition: ForwardingRoute] = [:]
    /// From when on producers count as gone: after each record that is held or forwarded a while later.
    private var quietTime: UInt64 = 0
    /// Forwarded and not answered yet. The connections to other brokers end with the node.
    private var forwardedCount = 0
    /// The partitions whose records may be forwarded.
    private var forwardable: Set<TopicPartition> = []

    private static let holdMilliseconds: Int64 = 2_000
    /// How long partitions are not given up because appends wait for their replicas.
    private static let calmMilliseconds: Int64 = 500
    /// How long they are not given up because followers lack records that were acknowledged with `acks=1`.
    private static let catchUpMilliseconds: Int64 = 10_000
    /// Without records for so long, producers are taken to have gone to the new leaders.
    private static let quietMilliseconds: Int64 = 20
    private static let longestQuietMilliseconds: Int64 = 1_000
    private static let lastAnswerMilliseconds: Int64 = 5_000

    init(_ core: LaneCore) { self.core = core }

    var isActive: Bool { state != .inactive }

    // MARK: Course

    /// Holds records from now on.
    /// - Parameters:
    ///   - isPending: whether records for a partition have arrived, and are not appended yet.
    ///   - done: called once the earlier records are replicated, or the time for that is over.
    package func begin(isPending: @escaping (TopicPartition) -> Bool, _ done: @escaping () -> Void) {
        state = .holding
        core.replicas.beginStop()
        core.lane.schedule(afterMilliseconds: Self.holdMilliseconds) { [weak self] in self?.endHolding() }
        var unsettled = core.replicas.leaders.map { (leader: $0, end: $0.log.logEndOffset) }
        let catchUp: () -> Void = { [self] in awaitAcknowledgedCopies(done) }
        wait(atMost: Self.calmMilliseconds, then: catchUp) { [self] in
            unsettled.removeAll { leader, end in
                if !isHeld(leader.partition) { return true }
                if leader.hasWaitingAppends || leader.log.highWatermark < end || isPending(leader.partition) {
                    return false
                }
                forwardable.insert(leader.partition)
                return true
            }
            // Coordinators go on appending.
            return unsettled.isEmpty && !core.replicas.leaders.contains(where: \.hasWaitingAppends)
        }
    }

    private func awaitAcknowledgedCopies(_ done: @escaping () -> Void) {
        var ahead = core.replicas.leaders.filter(\.awaitsAcknowledgedCopies)
        let finish: () -> Void = { [self] in
            if let first = ahead.first {
                core.logger.log(
                    .warn, "the broker stops although followers lack records with acks=1",
                    [LogField("partitions", ahead.count), LogField("first", first.partition)])
            }
            done()
        }
        wait(atMost: Self.catchUpMilliseconds, then: finish) {
            ahead.removeAll { !$0.awaitsAcknowledgedCopies }
            return ahead.isEmpty
        }
    }

    private func endHolding() {
        if state == .holding { state = .forwarding }
        forwardable.subtract(core.replicas.leaders.map(\.partition))
        for partition in Array(held.keys) { release(partition) }
    }

    /// Calls `done` once producers have stopped sending records for partitions that other brokers lead now.
    package func awaitQuiet(_ done: @escaping () -> Void) {
        let finish: () -> Void = { [self] in
            // Kafka's leaders take so long for their first records that the node would end meanwhile.
            if core.quorum.kafkaNode != nil { forwardable = [] }
            done()
        }
        wait(atMost: Self.longestQuietMilliseconds, then: finish) { [self] in
            held.isEmpty && forwardedCount == 0 && core.lane.now >= quietTime
        }
    }

    /// Forwards no more records, and calls `done` once the forwarded ones are answered. If the connections
    /// closed before, producers could not know whether those are written, and might write them twice.
    package func end(_ done: @escaping () -> Void) {
        forwardable = []
        wait(atMost: Self.lastAnswerMilliseconds, then: done) { [self] in forwardedCount == 0 }
    }

    private func wait(
        atMost milliseconds: Int64, then done: @escaping () -> Void, until isOver: @escaping () -> Bool
    ) {
        let lane = core.lane
        let end = lane.moment(afterMilliseconds: milliseconds)
        func check() {
            if isOver() || lane.now >= end { return done() }
            lane.schedule(afterMilliseconds: 1) { check() }
        }
        check()
    }

    // MARK: Held records

    /// Whether records for a partition have to wait for its next leader.
    func isHeld(_ partition: TopicPartition) -> Bool {
        state == .holding && core.replicas.role(of: partition) == .leader
    }

    /// Whether records have to wait for a planned election, or after records that still wait.
    @inline(__always)
    func awaitsElection(_ leader: LeaderReplica) -> Bool {
        leader.holdsAppends || holdsAny && held[leader.partition] != nil
    }

    /// Calls `resume` when the partition has another leader, or keeps this one.
    func hold(_ partition: TopicPartition, _ resume: @escaping () -> Void) {
        quietTime = core.lane.moment(afterMilliseconds: Self.quietMilliseconds)
        held[partition, default: []].append(resume)
    }

    /// Whether records for the partition may be waiting here, or on their way to its new leader.
    func hasRecords(of partition: TopicPartition) -> Bool {
        held[partition] != nil || forwardedCount > 0 && routes[partition] != nil
    }

    func noteRole(_ change: RoleChange) {
        // `restart` is a new leadership, whose predecessor reports no end of its hold.
        guard !held.isEmpty, change.current != .leader || change.coordinators != .confirm else { return }
        release(change.partition)
    }

    /// The appends of this turn are written already, so the records have to be appended in another.
    func releaseInNextTurn(_ partitions: [TopicPartition]) {
        core.lane.schedule(afterMilliseconds: 0) { [weak self] in
            for partition in partitions { self?.release(partition) }
        }
    }

    /// Has the waiting records appended, forwarded or refused. They wait again if they still have to.
    private func release(_ partition: TopicPartition) {
        for resume in held.removeValue(forKey: partition) ?? [] { resume() }
    }

    // MARK: Forwarded records

    /// Sends records to the broker that leads their partition now.
    /// - Parameter done: called once with its answer.
    /// - Returns: false if they must be refused, as all later ones for the partition then are.
    func forward(_ records: ForwardedRecords, _ done: @escaping (ProduceAnswer) -> Void) -> Bool {
        guard forwardable.contains(records.partition), let route = route(of: records.partition) else {
            forwardable.remove(records.partition)
            return false
        }
        quietTime = core.lane.moment(afterMilliseconds: Self.quietMilliseconds)
        forwardedCount += 1
        route.send(records) { [self] answer in
            forwardedCount -= 1
            done(answer)
        }
        return true
    }

    private func route(of partition: TopicPartition) -> ForwardingRoute? {
        guard let leader = core.peer(leading: partition) else { return nil }
        if let known = routes[partition] { return known.leader == leader ? known : nil }
        let producers = core.logs[partition]?.producerEntries.map(\.producerID) ?? []
        routes[partition] = ForwardingRoute(core, to: leader, knownProducers: producers)
        return routes[partition]
    }
}

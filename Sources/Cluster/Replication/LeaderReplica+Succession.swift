internal import LogStorage
internal import RecordFormat

/// A leader's preparation for a planned election (decision 0018).
///
/// | phase | ends after | new records | the election waits for |
/// | --- | --- | --- | --- |
/// | `settling` | 0.5 s | wait | all in-sync replicas, so that no append is left without an answer |
/// | `holding` | 2 s | wait | the planned leader |
/// | `overdue` | | are appended | the planned leader |
///
/// In every phase `acks=1` waits like `acks=all`. So the planned leader has all acknowledged records once it
/// has reached `endOffset`, however late the election comes.
struct Succession {
    enum Phase { case settling, holding, overdue }

    /// Where the log ended when the plan arrived.
    let endOffset: Offset
    var phase = Phase.settling
    /// The first tick since then.
    var beginning: Duration?

    static let settlingTime = Duration.milliseconds(500)
    static let holdingTime = Duration.seconds(2)
}

extension LeaderReplica {
    /// Whether the records of producers should wait for the next leader. They would otherwise be appended
    /// without an acknowledgement, and producers without idempotence would write them twice.
    /// `ReplicaEffects.endedHolds` reports the end of the wait, unless the leadership ends.
    public var holdsAppends: Bool { succession.map { $0.phase != .overdue } ?? false }

    /// Whether a replica that may be elected lacks records that were acknowledged with `acks=1`.
    public var awaitsAcknowledgedCopies: Bool {
        let end = min(earlyAcknowledgedEndOffset, log.logEndOffset)
        guard endReason == nil, end > log.highWatermark else { return false }
        return followers.contains { inSync.counts($0.nodeID) && !$0.hasAll(upTo: end, isSynced: isSynced) }
    }

    /// Whether `acks=1` is acknowledged before the followers have the records.
    var mayAcknowledgeAlone: Bool {
        succession == nil && !(context.isStopping && inSync.count > 1)
    }

    /// Begins or ends the succession, as the assignment says.
    func followPlan() {
        if assignment.plannedLeader == nil {
            // The controller may still carry out a proposal that it has not answered.
            guard succession != nil, inSync.pending?.proposal.successor == nil else { return }
            endHold()
            succession = nil
        } else if succession == nil {
            succession = Succession(endOffset: log.logEndOffset)
            // Followers then fetch what they await from the relay, which is much quicker.
            if relayed != nil { endFeeds() }
            beginWatch()
        }
    }

    func advanceSuccession(now: Duration) {
        guard let current = succession else { return }
        let beginning = current.beginning ?? now
        succession?.beginning = beginning
        if now - beginning >= Succession.holdingTime {
            endHold()
            succession?.phase = .overdue
        } else if now - beginning >= Succession.settlingTime {
            succession?.phase = .holding
        }
    }

    private func endHold() {
        guard holdsAppends else { return }
        context.endedHolds.append(partition)
        context.hasEffects = true
    }

    /// Asks for the election if the planned leader has caught up.
    /// - Parameter replicatedEnd: what all in-sync replicas have.
    func proposeSuccessor(replicatedEnd: Offset) {
        guard let succession, let planned = assignment.plannedLeader, endReason == nil,
            inSync.mayPropose(context.lastTick ?? .zero), inSync.committed.contains(planned),
            let index = followerIndex(of: planned)
        else { return }
        // Failed writes and mirrors can shorten the log.
        let end = min(succession.endOffset, log.logEndOffset)
        guard followers[index].hasAll(upTo: end, isSynced: isSynced),
            succession.phase != .settling || replicatedEnd >= end
        else { return }
        propose(successor: planned) { inSync.committed.contains($0.nodeID) }
    }
}

extension ReplicaManager {
    /// Prepares for the elections of a controlled shutdown: records go to the followers directly, and
    /// `acks=1` waits for them.
    public func beginStop() {
        context.isStopping = true
        endRelay()
    }
}

internal import ClusterMetadata
internal import ClusterRules
internal import KafkaProtocol

// Planned changes of the leader (decision 0018). An in-sync replica may lack records that were acknowledged
// with `acks=1`. So the controller only names the next leader, and the present one asks for the election.
extension PartitionTransition {
    /// Returns the state to store instead of `elected`, and its planned leader.
    func planHandover(_ elected: Resolution) -> (Resolution, plannedLeader: Int32?) {
        let (present, chosen) = (partition.leader, elected.choice.leader)
        if chosen == present { return (elected, remainingPlan(elected)) }
        guard present != PartitionImage.noLeader, chosen != PartitionImage.noLeader, isActive(present),
            !isSuccessorReady || chosen != successor,
            image.brokers[present]?.features[BrokerImage.handoverFeature] != nil
        else { return (elected, nil) }
        var waiting = self
        (waiting.election, waiting.successor, waiting.spreadsLeaders) = (.online, nil, false)
        waiting.reassignment.awaitHandover(by: present)
        let kept = waiting.resolve()
        // A demoted or incomplete leader loses this election too, and is replaced at once.
        guard kept.choice.leader == present, !kept.choice.isKept, !kept.choice.isUnclean,
            kept.current.inSync.contains(chosen)
        else { return (elected, nil) }
        return (kept, chosen)
    }

    /// The leader that an earlier transition has planned, unless it is no longer wanted or able to lead.
    private func remainingPlan(_ after: Resolution) -> Int32? {
        guard let planned = partition.plannedLeader, !isSuccessorReady, successor == nil,
            after.next.replicas.first == partition.replicas.first, !after.next.removing.contains(planned),
            after.current.inSync.contains(planned), isActive(planned), completeness.isComplete(planned),
            condition(planned) <= condition(partition.leader)
        else { return nil }
        return planned
    }
}

extension PartitionChangeRecord {
    /// Whether the record elects a leader, or plans to.
    var movesLeader: Bool { leader >= 0 || PlannedLeaderField.read(unknownTaggedFields) ?? -1 >= 0 }
}

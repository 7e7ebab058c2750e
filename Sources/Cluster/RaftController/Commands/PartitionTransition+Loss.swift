internal import ClusterMetadata
internal import ClusterRules
internal import RecordFormat

/// Elections in which no active replica is certain to have all committed records. The metadata suggest a
/// leader, and the logs have the last word.
/// See docs/decisions/0021-elections.md.
extension PartitionTransition {
    /// Whether the replica's log directory was replaced while the partition had no leader. Its broker creates
    /// no log then, so it reports an end only if the records have turned up.
    func isLost(_ replica: Int32) -> Bool { partition.directory(of: replica) == .lost }

    /// Whether the replica is active, or would be if it were not lost.
    func runs(_ replica: Int32) -> Bool {
        guard isLost(replica) else { return isActive(replica) }
        if replica == starting || replica == departing && loss != .log(replica) { return false }
        return replica == unfenced || image.brokers[replica]?.isActive == true
    }

    // MARK: What the metadata suggest

    func chooseAfterCrash(_ next: Reassignment, _ current: CurrentReplicas, _ crashed: LogComparison)
        -> Choice
    {
        if let longest = crashed.winner(isActive) { return Choice(leader: longest) }
        let waits = current.eligible.count > 1 && election != .unclean && reported?.report.isOverdue != true
        // Not doubtful: after mere kills the absent replicas have further records, which were in flight.
        if !waits, let best = crashed.bestActive(isActive) { return Choice(leader: best) }
        if current.inSync.isEmpty, current.eligible.isEmpty {
            if let last = lastLeader, next.replicas.contains(last), isActive(last) {
                let lacksVolume = next.replicas.contains {
                    image.brokers[$0]?.hasDirectory(of: partition) != true
                }
                return Choice(leader: last, isUnclean: true, isDoubtful: lacksVolume)
            }
            // All lost logs have turned up, so waiting can bring no further record.
            if next.replicas.contains(where: isLost),
                next.replicas.allSatisfy({ runs($0) && completeness[$0]?.logEnd != nil })
            {
                return arbitrary(fittest(next.replicas).first)
            }
        }
        return election == .unclean ? chooseAny(next, current) : Choice()
    }

    func chooseInDoubt(_ next: Reassignment, _ current: CurrentReplicas) -> Choice {
        let (electable, crashed) = (electable(current), crashedReplicas(current))
        let entries = next.replicas
            .filter { electable.contains($0) || image.brokers[$0]?.hasDirectory(of: partition) == true }
            .map { id in
                FullComparison.Entry(
                    nodeID: id, logEnd: completeness[id]?.logEnd ?? crashed.first { $0.nodeID == id }?.logEnd,
                    isElectable: electable.contains(id), isActive: isActive(id),
                    isAdding: next.adding.contains(id))
            }
        let isOverdue = election == .unclean || reported?.report.isOverdue == true
        if let winner = FullComparison(entries: entries, completeness: completeness).winner(
            isOverdue: isOverdue)
        {
            // A stored end may be that of a disk that is gone, because a dead broker counts as active until
            // its session ends. So a replica that has no other claim must ask itself, which it repeats.
            let isPresent = winner == reported?.replica || winner == arriving
            guard isPresent || electable.contains(winner) || election == .unclean else { return Choice() }
            let isUnclean = !current.mayLead(winner)
            return Choice(
                leader: winner, isUnclean: isUnclean,
                isDoubtful: isUnclean || !electable.allSatisfy(isActive),
                keepsEligibleLeaders: true)
        }
        return election == .unclean ? chooseAny(next, current) : Choice()
    }

    /// An unclean election. Holes can be filled and a cut cannot, so what is known about the ends of the logs
    /// counts for more than completeness.
    private func chooseAny(_ next: Reassignment, _ current: CurrentReplicas) -> Choice {
        var replicas = next.replicas.filter(isActive)
        func prefer(_ isBetter: (Int32) -> Bool) {
            if replicas.contains(where: isBetter) { replicas = replicas.filter(isBetter) }
        }
        if !completeness.incompleteReplicas.isEmpty {
            prefer { !completeness.hasLostEnd($0) }
            prefer(electable(current).contains)
            prefer { !next.adding.contains($0) }
        }
        let empty = allowsEmptyLeader ? next.replicas.first(where: runs) : nil
        return arbitrary(fittest(replicas).first ?? empty)
    }

    private func arbitrary(_ replica: Int32?) -> Choice {
        replica.map { Choice(leader: $0, isUnclean: true, isArbitrary: true, isDoubtful: true) } ?? Choice()
    }

    // MARK: What the logs say

    /// Replaces the suggested leader by a running replica with a longer log, eligible or not. There is no
    /// leader while such a replica may be about to report.
    func compared(_ suggested: Choice, _ next: Reassignment) -> Choice {
        let leader = suggested.leader
        // A mirror cuts its log on purpose, and its source has the records.
        guard leader != PartitionImage.noLeader, suggested.isArbitrary || !image.mirrors.isReadOnly(topicID),
            next.replicas.contains(where: { $0 != leader && (runs($0) || isAwaited($0)) })
        else { return suggested }
        if image.brokers[leader]?.reportsLogEnds == true, next.replicas.contains(where: isAwaited) {
            return Choice()
        }
        let empty = isLost(leader) ? LogEnd(epoch: .none, offset: .zero) : nil
        guard let end = completeness[leader]?.logEnd ?? empty else { return suggested }
        let longer = next.replicas.filter { replica in
            guard runs(replica), let other = completeness[replica]?.logEnd else { return false }
            return suggested.isArbitrary ? other > end : completeness.logOf(replica, continues: end)
        }
        let longest = longer.compactMap { completeness[$0]?.logEnd }.max()
        var choice = suggested
        choice.leader = fittest(longer.filter { completeness[$0]?.logEnd == longest }).first ?? leader
        return choice
    }

    private func isAwaited(_ replica: Int32) -> Bool {
        guard awaitsLogEnds, let broker = image.brokers[replica], broker.reportsLogEnds else { return false }
        if let (sender, report) = reported, sender != replica, report.isOverdue || report.hasWaited {
            return false
        }
        if isActive(replica) { return condition(replica) < .hanging && !completeness.hasReportedEnd(replica) }
        return replica == starting || broker.isStarting && replica != unfenced
    }
}

internal import Base
internal import RecordFormat

/// Moves a member from its current assignment to its target (KIP-848). The member first revokes the
/// partitions outside its target. Then it advances to the target epoch, and gets its new partitions as their
/// previous owners release them.
struct Reconciliation {
    let target: PartitionSet
    /// The epoch of the target assignment.
    let epoch: Int32
    /// The partitions that the member reports as owned; nil if its request omits them.
    let owned: PartitionSet?
    /// Whether a partition is free: no other member owns it or is still revoking it.
    let isFree: (TopicID, Int32) -> Bool

    /// Returns the member after the next reconciliation step, or unchanged if it has to wait.
    func next(_ member: ConsumerMember) -> ConsumerMember {
        switch member.state {
        case .stable:
            return member.epoch == epoch ? member : step(member, from: member.epoch)
        case .unrevoked:
            guard let owned, !owned.intersects(member.revoking) else { return member }
            return step(member, from: SerialNumber.next(after: member.epoch))
        case .unreleased:
            return step(member, from: member.epoch)
        case .unknown:
            return step(member, from: epoch)
        }
    }

    private func step(_ member: ConsumerMember, from memberEpoch: Int32) -> ConsumerMember {
        let kept = member.assigned.intersection(target)
        let lost = member.assigned.subtracting(target)
        var next = member
        if !lost.isEmpty && mayOwn(lost) {
            // The member does not advance to the target epoch until it has revoked these partitions.
            next.state = .unrevoked
            next.setEpoch(memberEpoch)
            next.assigned = kept
            next.revoking = lost
            return next
        }
        let wanted = target.subtracting(kept)
        let free = wanted.filter(isFree)
        next.state = free.count == wanted.count ? .stable : .unreleased
        next.setEpoch(epoch)
        next.assigned = kept
        next.assigned.formUnion(free)
        next.revoking = PartitionSet()
        return next
    }

    private func mayOwn(_ lost: PartitionSet) -> Bool { owned.map { $0.intersects(lost) } ?? true }
}

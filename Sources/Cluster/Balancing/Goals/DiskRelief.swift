internal import Base

/// Takes replicas off log directories that fill up: to another directory of the broker, or else to another
/// broker.
enum DiskRelief {
    private struct Resident {
        let partition: Int
        let replica: Int
        let byteCount: Double
    }

    /// If the replicas take less of a volume than this, other files fill it, and the balancer is not the one
    /// to report that.
    private static let ownShare = 0.05

    static func plan(_ layout: inout Layout) {
        let isFilling = layout.disks.all.map { min($0.share, $0.reportedShare) > Disks.fillingShare }
        guard isFilling.contains(true) else { return }
        var residents = [[Resident]](repeating: [], count: isFilling.count)
        for (partition, state) in layout.partitions.enumerated() where state.byteCount > 0 {
            for replica in state.replicas where layout.brokers[layout.replicas[replica].broker].isActive {
                guard let disk = layout.replicas[replica].disk, isFilling[disk] else { continue }
                residents[disk].append(
                    Resident(partition: partition, replica: replica, byteCount: state.byteCount))
            }
        }
        let disks = layout.disks.all
        for disk in disks.indices.filter({ isFilling[$0] }).sorted(by: { disks[$0].share > disks[$1].share })
        {
            relieve(disk, residents[disk].sorted { $0.byteCount > $1.byteCount }, &layout)
        }
    }

    /// - Parameter residents: the largest first.
    private static func relieve(_ disk: Int, _ residents: [Resident], _ layout: inout Layout) {
        let capacity = layout.disks.all[disk].capacity
        var excess: Double { layout.disks.all[disk].remaining - capacity * Disks.comfortableShare }
        // Replicas that a leader rack needs go last, because they may have to leave that rack.
        let unpinned = residents.filter { layout.pinnedRack($0.partition, $0.replica) == nil }
        var passes = [(residents, true), (unpinned, false)]
        if unpinned.count < residents.count { passes.append((residents, false)) }
        for (residents, staysOnBroker) in passes {
            // The largest replicas that do not free more than needed, then the smallest of the others.
            for resident in residents where resident.byteCount <= excess {
                move(resident, from: disk, staysOnBroker: staysOnBroker, &layout)
            }
            for resident in residents.reversed() where excess > 0 {
                move(resident, from: disk, staysOnBroker: staysOnBroker, &layout)
            }
        }
        let staying = residents.filter { !layout.partitions[$0.partition].isMoving }
        guard layout.disks.all[disk].share > Disks.fillingShare,
            staying.reduce(0, { $0 + $1.byteCount }) >= capacity * ownShare
        else { return }
        for resident in staying { layout.block(resident.partition, obstacle(resident, layout), .diskSpace) }
    }

    private static func move(
        _ resident: Resident, from disk: Int, staysOnBroker: Bool, _ layout: inout Layout
    ) {
        let (partition, replica) = (resident.partition, resident.replica)
        if layout.partitions[partition].isMoving { return }
        func hasRoom(_ broker: Int) -> Bool {
            // A broker that has not reported its disks may be even fuller.
            !layout.disks.of(broker).isEmpty
                && layout.disks.hasRoom(on: broker, for: resident.byteCount, upTo: Disks.comfortableShare)
        }
        if staysOnBroker {
            let broker = layout.replicas[replica].broker
            guard !layout.brokers[broker].isDraining, hasRoom(broker),
                let other = layout.disks.roomiest(of: broker, for: resident.byteCount)
            else { return }
            layout.relocate(partition, replica, from: disk, to: other)
        } else if hindrance(resident, layout) == nil {
            let target = layout.bestTarget(partition, replica) {
                hasRoom($0) && !layout.isBeingEmptied($0)
                    && layout.keepsRackSpread(partition, moving: replica, to: $0)
            }
            if let target { layout.copy(partition, replica, to: target, .diskSpace) }
        }
    }

    /// What keeps a replica from being copied anywhere. It may be out of sync itself: its disk may be full.
    private static func hindrance(_ resident: Resident, _ layout: Layout) -> Blocker.Cause? {
        let state = layout.partitions[resident.partition]
        if state.isPlacedByHand { return .placedByHand }
        if state.leader == nil { return .noLeader }
        return state.outOfSyncCount > (layout.replicas[resident.replica].isInSync ? 0 : 1) ? .outOfSync : nil
    }

    private static func obstacle(_ resident: Resident, _ layout: Layout) -> Blocker.Cause {
        if let cause = hindrance(resident, layout) { return cause }
        let others = layout.holders.lazy.filter { !layout.holds($0, resident.partition) }
        if others.isEmpty { return .noBroker }
        return others.contains {
            layout.keepsRackSpread(resident.partition, moving: resident.replica, to: $0)
        }
            ? .noSpace : .noRack
    }
}

/// Spreads the replicas of each partition evenly over racks.
enum RackRepair {
    static func plan(_ layout: inout Layout) {
        // While racks are being configured, broker by broker, any repair would be a guess.
        guard layout.brokers.allSatisfy({ !$0.isActive || $0.rack != Layout.noRack }) else { return }
        let racks = Array(Set(layout.holders.map { layout.brokers[$0].rack }))
        let limit = layout.disks.usualLimit(layout.holders)
        for partition in layout.partitions.indices where !layout.partitions[partition].isMoving {
            guard let (replica, crowd) = mostCrowded(partition, layout) else { continue }
            func isEmptier(_ rack: Int) -> Bool {
                layout.count(inRack: rack, partition, besides: replica) < crowd
            }
            func helps(_ broker: Int) -> Bool {
                isEmptier(layout.brokers[broker].rack) && !layout.isBeingEmptied(broker)
            }
            guard racks.contains(where: isEmptier),
                layout.holders.contains(where: { helps($0) && !layout.holds($0, partition) })
            else { continue }

            let state = layout.partitions[partition]
            if let cause = state.hindrance {
                layout.block(partition, cause, .rackSpread)
                continue
            }
            let target = layout.bestTarget(partition, replica) {
                helps($0) && layout.disks.hasRoom(on: $0, for: state.byteCount, upTo: limit)
            }
            if let target {
                layout.copy(partition, replica, to: target, .rackSpread)
            } else {
                layout.block(partition, .noSpace, .rackSpread)
            }
        }
    }

    /// The replica that shares its rack with the most others, and their number; nil if none shares one. Of
    /// several, the one whose broker has the most replicas; never the leader in a topic's leader rack.
    private static func mostCrowded(_ partition: Int, _ layout: Layout) -> (replica: Int, crowd: Int)? {
        var best: (replica: Int, rank: (Int, Int))?
        for replica in layout.partitions[partition].replicas
        where layout.pinnedRack(partition, replica) == nil {
            let broker = layout.replicas[replica].broker
            let crowd = layout.count(inRack: layout.brokers[broker].rack, partition, besides: replica)
            let rank = (crowd, layout.replicaCounts[broker])
            if crowd > 0, best.map({ rank >= $0.rank }) ?? true { best = (replica, rank) }
        }
        return best.map { ($0.replica, $0.rank.0) }
    }
}

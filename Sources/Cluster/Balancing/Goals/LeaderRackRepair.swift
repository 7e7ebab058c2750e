/// Gives each partition a replica in the rack that its topic prefers for leaders. The controller elects it.
enum LeaderRackRepair {
    static func plan(_ layout: inout Layout) {
        // Health reports a rack without open brokers. One that has not reported its disks may be full.
        let open = Set(
            layout.holders.filter { !layout.isBeingEmptied($0) && layout.cluster.brokers[$0].hasLoadReport })
        let racks = Set(open.map { layout.brokers[$0].rack })
        for topic in layout.topics.indices {
            guard let rack = layout.leaderRacks[topic], racks.contains(rack) else { continue }
            for partition in layout.topics[topic] {
                let state = layout.partitions[partition]
                if state.isMoving || layout.count(inRack: rack, partition) > 0 { continue }
                if let cause = state.hindrance {
                    layout.block(partition, cause, .leaderRack)
                    continue
                }
                let replica = mostDispensable(partition, layout)
                // `DiskRelief` would take the replica off a fuller disk again.
                let target = layout.bestTarget(partition, replica) {
                    layout.brokers[$0].rack == rack && open.contains($0)
                        && layout.disks.hasRoom(on: $0, for: state.byteCount, upTo: Disks.comfortableShare)
                }
                if let target {
                    layout.copy(partition, replica, to: target, .leaderRack)
                } else {
                    layout.block(partition, .noSpace, .leaderRack)
                }
            }
        }
    }

    /// The replica that shares its rack with the most others, then the one on the fullest broker.
    private static func mostDispensable(_ partition: Int, _ layout: Layout) -> Int {
        let state = layout.partitions[partition]
        func rank(_ replica: Int) -> (Int, Int, Int) {
            let broker = layout.replicas[replica].broker
            return (
                layout.count(inRack: layout.brokers[broker].rack, partition),
                layout.replicaCount(of: state.topic, on: broker), layout.replicaCounts[broker]
            )
        }
        return state.replicas.max { rank($0) < rank($1) } ?? state.replicas.lowerBound
    }
}

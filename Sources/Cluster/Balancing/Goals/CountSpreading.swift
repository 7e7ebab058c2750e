/// Evens out the numbers of leaders and replicas, where that does not unbalance traffic or sizes. Counts come
/// per topic first, because the partitions of one topic tend to get the same load.
enum CountSpreading {
    /// Counts are uneven if they differ by two or more, and by more than this share of the larger one.
    private static let unevenShare = 0.1

    private static func areUneven(_ larger: Int, _ smaller: Int) -> Bool {
        larger - smaller >= 2 && Double(larger - smaller) > Double(larger) * unevenShare
    }

    static func planLeaders(_ layout: inout Layout) {
        let shares = LeaderShares(layout)
        for topic in layout.topics.indices where layout.topics[topic].count > 1 {
            spreadLeaders(of: layout.topics[topic], &layout) { broker, layout in
                shares.count(of: topic, on: broker, layout)
            } isAllowed: { _, _, _, _ in
                true
            }
        }
        spreadLeaders(of: layout.partitions.indices, &layout) { broker, layout in
            layout.leaderCounts[broker]
        } isAllowed: { topic, source, target, layout in
            shares.count(of: topic, on: source, layout) > shares.count(of: topic, on: target, layout)
        }
    }

    /// If one leader of these partitions is clearly misplaced, evens out all of them as far as possible.
    private static func spreadLeaders(
        of partitions: Range<Int>, _ layout: inout Layout, count: (_ broker: Int, Layout) -> Int,
        isAllowed: (_ topic: Int, Int, Int, Layout) -> Bool
    ) {
        /// The replica with the fewest leaderships, if it has at least two less than the leader.
        func successor(_ partition: Int) -> (replica: Int, count: Int, leaderCount: Int)? {
            let state = layout.partitions[partition]
            let source = layout.preferredLeader(of: partition)
            guard state.isFree, !state.isResting, layout.brokers[source].acceptsLeaders else { return nil }
            let leaderCount = count(source, layout)
            var best: (replica: Int, rank: (Int, Int))?
            for replica in state.replicas.dropFirst() where leaderCount >= 2 {
                let target = layout.replicas[replica].broker
                let rank = (count(target, layout), layout.leaderCounts[target])
                guard rank.0 <= leaderCount - 2, best.map({ rank < $0.rank }) ?? true,
                    layout.mayLead(partition, replica), isAllowed(state.topic, source, target, layout),
                    layout.leaderTraffic.allows(state.leaderTraffic, from: source, to: target)
                else { continue }
                best = (replica, rank)
            }
            return best.map { ($0.replica, $0.rank.0, leaderCount) }
        }
        var widest = 0
        var isNeeded = false
        for partition in partitions {
            guard let found = successor(partition) else { continue }
            widest = max(widest, found.leaderCount - found.count)
            isNeeded = isNeeded || areUneven(found.leaderCount, found.count)
        }
        // Wide gaps first: then few leaderships go to a broker that has to pass others on.
        while isNeeded, widest >= 2 {
            let least = max(widest / 2, 2)
            for partition in partitions {
                guard let found = successor(partition), found.leaderCount - found.count >= least else {
                    continue
                }
                layout.elect(partition, found.replica, .leaderCount)
            }
            widest = least - 1
        }
    }

    static func planCopies(_ layout: inout Layout) {
        let limit = layout.disks.usualLimit(layout.holders)
        for topic in layout.topics.indices where layout.topics[topic].count > 1 {
            let fewest = layout.holders.reduce(Int.max) {
                $0 == 0 ? 0 : min($0, layout.replicaCount(of: topic, on: $1))
            }
            for partition in layout.topics[topic] {
                guard layout.partitions[partition].isFree, !layout.partitions[partition].isResting else {
                    continue
                }
                for replica in layout.partitions[partition].replicas {
                    let source = layout.replicas[replica].broker
                    let count = layout.replicaCount(of: topic, on: source)
                    guard areUneven(count, fewest), layout.brokers[source].acceptsReplicas else { continue }
                    let target = layout.bestTarget(partition, replica) {
                        areUneven(count, layout.replicaCount(of: topic, on: $0))
                            && layout.keepsLoad(partition, from: source, to: $0)
                            && layout.mayCopy(partition, replica, to: $0, diskLimit: limit)
                    }
                    guard let target else { continue }
                    layout.copy(partition, replica, to: target, .replicaCount)
                    break
                }
            }
        }
    }
}

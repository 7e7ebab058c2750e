internal import RecordFormat

/// Adds moves and blockers to the plan, and changes the layout as the moves will.
extension Layout {
    /// Plans a copy of one replica.
    mutating func copy(_ partition: Int, _ replica: Int, to target: Int, _ reason: MoveReason) {
        let source = replicas[replica].broker
        replace(partition, replica, with: target)
        recordMove(partition, .copy(from: brokers[source].id, to: brokers[target].id), reason, copyCount: 1)
    }

    /// Changes the layout only; `recordMove` must follow. The new replica takes the position of the old one,
    /// so a broker that gets a share of the replicas gets that share of the leaderships too.
    mutating func replace(_ partition: Int, _ replica: Int, with target: Int) {
        let source = replicas[replica].broker
        tally(-1, partition, replicaOn: source)
        tally(1, partition, replicaOn: target)
        if replica == partitions[partition].replicas.lowerBound {
            tally(-1, partition, leaderOn: source)
            tally(1, partition, leaderOn: target)
        }
        replicas[replica].broker = target
        replicas[replica].isOffline = false
        put(partition, replica, on: disks.roomiest(of: target, for: partitions[partition].byteCount))
    }

    /// Plans that a replica becomes the preferred leader. The others keep their order.
    mutating func elect(_ partition: Int, _ replica: Int, _ reason: MoveReason) {
        let (source, target) = (preferredLeader(of: partition), replicas[replica].broker)
        tally(-1, partition, leaderOn: source)
        tally(1, partition, leaderOn: target)
        for position in (partitions[partition].replicas.lowerBound..<replica).reversed() {
            replicas.swapAt(position, position + 1)
        }
        recordMove(partition, .leader(from: brokers[source].id, to: brokers[target].id), reason, copyCount: 0)
    }

    /// Plans a move between two disks of a broker.
    mutating func relocate(_ partition: Int, _ replica: Int, from source: Int, to target: Int) {
        let broker = replicas[replica].broker
        let first = disks.of(broker).lowerBound
        put(partition, replica, on: target)
        recordMove(
            partition, .directory(broker: brokers[broker].id, from: source - first, to: target - first),
            .diskSpace, copyCount: 1)
    }

    mutating func recordMove(_ partition: Int, _ action: Move.Action, _ reason: MoveReason, copyCount: Int) {
        partitions[partition].isMoving = true
        var byteCount = partitions[partition].copyByteCount * Double(copyCount)
        if case .directory = action { byteCount = partitions[partition].byteCount }
        plan.moves.append(
            Move(
                partition: name(of: partition), action: action, reason: reason,
                replicas: partitions[partition].replicas.map { brokers[replicas[$0].broker].id },
                byteCount: Int64(exactly: byteCount) ?? .max))
    }

    /// Notes that a partition cannot move. Partitions with the same cause and reason share one blocker.
    mutating func block(_ partition: Int, _ cause: Blocker.Cause, _ reason: MoveReason) {
        if let known = plan.blockers.firstIndex(where: { $0.cause == cause && $0.reason == reason }) {
            plan.blockers[known].partitionCount += 1
        } else {
            plan.blockers.append(
                Blocker(cause, reason: reason, partitionCount: 1, example: name(of: partition)))
        }
    }

    private mutating func put(_ partition: Int, _ replica: Int, on disk: Int?) {
        disks.remove(partitions[partition].byteCount, from: replicas[replica].disk)
        disks.add(partitions[partition].byteCount, to: disk)
        replicas[replica].disk = disk
    }

    mutating func tally(_ sign: Int, _ partition: Int, replicaOn broker: Int) {
        replicaCounts[broker] += sign
        topicReplicas.add(Int32(sign), topic: partitions[partition].topic, broker: broker)
        sizes.add(Double(sign) * partitions[partition].byteCount, to: broker)
        replicaTraffic.add(Double(sign) * partitions[partition].replicaTraffic, to: broker)
    }

    mutating func tally(_ sign: Int, _ partition: Int, leaderOn broker: Int) {
        leaderCounts[broker] += sign
        topicLeaders.add(Int32(sign), topic: partitions[partition].topic, broker: broker)
        leaderTraffic.add(Double(sign) * partitions[partition].leaderTraffic, to: broker)
    }
}

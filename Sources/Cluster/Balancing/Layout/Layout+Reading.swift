internal import Base

/// Builds a layout from the state of a cluster.
extension Layout {
    /// Loads within this share of the mean are balanced.
    private static let bandShare = 0.1
    /// So are loads within these distances.
    private static let trafficFloor = Double(1 << 20)
    private static let sizeFloor = Double(256 << 20)

    init(_ cluster: ClusterState, _ options: PlanOptions) {
        // Ties go to the lower ID, whatever the caller's order.
        self.cluster = ClusterState(brokers: cluster.brokers.sorted { $0.id < $1.id }, topics: cluster.topics)
        var indexes: [Int32: Int] = [:]
        var racks = NameDictionary<Int>()
        for state in self.cluster.brokers {
            var rack = Self.noRack
            if let name = state.rack, !name.isEmpty {
                rack = racks[name] ?? racks.count
                racks[name] = rack
            }
            indexes[state.id] = brokers.count
            brokers.append(Broker(state, rack: rack, options))
            disks.append(state.directories)
        }
        for (topic, state) in cluster.topics.enumerated() {
            let start = partitions.count
            for partition in state.partitions { append(partition, of: topic, &indexes) }
            topics.append(start..<partitions.count)
            leaderRacks.append(state.leaderRack.flatMap { racks[$0] })
        }
        count()
    }

    private mutating func append(_ state: PartitionState, of topic: Int, _ indexes: inout [Int32: Int]) {
        let start = replicas.count
        let byteCount = Double(max(state.load.byteCount, 0))
        var leader: Int?
        var outOfSyncCount = 0
        for (position, id) in state.replicas.enumerated() {
            let broker = indexes[id] ?? appendUnregistered(id, &indexes)
            let place = position < state.places.count ? state.places[position] : ReplicaPlace()
            var disk = disks.disk(place.directory, of: broker)
            if id == state.leader { leader = broker }
            // A move always keeps a replica; metadata that say otherwise are read as no move.
            if state.removing.contains(id), state.removing.count < state.replicas.count {
                disks.remove(byteCount, from: disk)
                continue
            }
            if state.adding.contains(id) {
                // What has been copied already counts twice, which errs on the safe side.
                disk = disk ?? disks.roomiest(of: broker, for: byteCount)
                disks.add(byteCount, to: disk)
                if !state.isPlacedByHand { receiving.insert(broker) }
            }
            let isInSync = brokers[broker].isActive && state.inSync.contains(id)
            if !isInSync { outOfSyncCount += 1 }
            replicas.append(
                Replica(
                    broker: broker, disk: disk, lane: place.lane, isInSync: isInSync,
                    isOffline: brokers[broker].isActive && state.offline.contains(id)))
        }
        // Every partition has a preferred leader, so a partition without replicas gets a stand-in.
        if replicas.count == start {
            let nobody = indexes[-1] ?? appendUnregistered(-1, &indexes)
            replicas.append(Replica(broker: nobody, disk: nil, lane: -1, isInSync: false))
        }
        let bytesIn = Double(max(state.load.bytesInPerSecond, 0))
        let bytesOut = Double(max(state.load.bytesOutPerSecond, 0))
        partitions.append(
            Partition(
                topic: topic, replicas: start..<replicas.count, byteCount: byteCount,
                copyByteCount: state.load.copyByteCount.map { Double($0) } ?? byteCount,
                // Another leader cannot relieve a partition's only replica of its consumers.
                replicaTraffic: bytesIn + (replicas.count - start == 1 ? bytesOut : 0),
                leaderTraffic: bytesIn + bytesOut, isPlacedByHand: state.isPlacedByHand,
                isResting: state.isResting, leader: leader,
                isMoving: !state.adding.isEmpty || !state.removing.isEmpty, outOfSyncCount: outOfSyncCount))
    }

    private mutating func appendUnregistered(_ id: Int32, _ indexes: inout [Int32: Int]) -> Int {
        indexes[id] = brokers.count
        brokers.append(
            Broker(
                id: id, rack: Self.noRack, isActive: false, isLost: true, isDraining: false, isOpen: false,
                acceptsReplicas: false, acceptsLeaders: false))
        disks.append([])
        return brokers.count - 1
    }

    private mutating func count() {
        replicaCounts = Array(repeating: 0, count: brokers.count)
        leaderCounts = replicaCounts
        topicReplicas = TopicCounts(cluster.topics, brokerCount: brokers.count)
        topicLeaders = topicReplicas
        sizes = Gauge(
            binCount: brokers.count, members: brokers.indices.filter { brokers[$0].acceptsReplicas })
        replicaTraffic = sizes
        leaderTraffic = Gauge(
            binCount: brokers.count, members: brokers.indices.filter { brokers[$0].acceptsLeaders })
        for index in partitions.indices {
            for replica in partitions[index].replicas { tally(1, index, replicaOn: replicas[replica].broker) }
            tally(1, index, leaderOn: preferredLeader(of: index))
        }
        setBands()
    }

    /// Call this again after load has moved onto or off the brokers that share it.
    mutating func setBands() {
        sizes.setBand(share: Self.bandShare, floor: Self.sizeFloor)
        replicaTraffic.setBand(share: Self.bandShare, floor: Self.trafficFloor)
        leaderTraffic.setBand(share: Self.bandShare, floor: Self.trafficFloor)
    }
}

extension Layout.Broker {
    fileprivate init(_ state: BrokerState, rack: Int, _ options: PlanOptions) {
        var isLost = false
        if case .absent(let milliseconds) = state.presence, let limit = options.lostBrokerMilliseconds {
            isLost = milliseconds >= limit
        }
        let isActive = state.presence == .active
        let isOpen = !isLost && state.drain == nil && !state.isCordoned
        let hasDirectory = state.directories.isEmpty || state.directories.contains(where: \.acceptsReplicas)
        self.init(
            id: state.id, rack: rack, isActive: isActive, isLost: isLost, isDraining: state.drain != nil,
            isOpen: isOpen, acceptsReplicas: isOpen && isActive && !state.isDemoted && hasDirectory,
            acceptsLeaders: isActive && !state.isDemoted && state.drain == nil, isRelieved: state.isRelieved)
    }
}

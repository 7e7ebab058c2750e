internal import LogStorage

/// The replication streams of one `ReplicaFetcher`, one for each lane of the leader that has some of its
/// partitions. Between brokers with equally many lanes, most partitions are on the same lane
/// or a nearby one.
final class LeaderStreams {
    /// Whether the leader's last response came from a release with streams.
    var isOffered = false
    private let leader: Int32
    private let context: ReplicaContext
    private var streams: [ReplicaStream] = []
    /// The streams whose `Step.open` is not handed out yet.
    private var unopened: [ReplicaStream] = []
    /// No stream is opened before this time, because one has closed.
    private var retryTime = Duration.zero

    /// Bounds the connections of a lane to one leader. Other partitions are fetched.
    private static let limit = 16

    init(to leader: Int32, _ context: ReplicaContext) {
        self.leader = leader
        self.context = context
    }

    /// The partitions that the streams carry.
    var partitionCount: Int { streams.reduce(0) { $0 + $1.count } }

    var nextTime: Duration? { streams.lazy.map(\.checkTime).min() }

    /// The stream that a replica can join now. Opens one for a later call if that is all that is missing.
    func stream(for replica: FollowerReplica, _ now: Duration) -> ReplicaStream? {
        guard isOffered, replica.fetchState.hasFetchedRecords else { return nil }
        let relay = replica.assignment.isRelayed ? context.relay : nil
        if !context.settings.usesStreams { relay?.noteMissingStream(from: leader) }
        guard context.settings.usesStreams, replica.fetchState.streamTime <= now,
            replica.log.directory.failure == nil, replica.assignment.inSyncReplicas.contains(context.nodeID)
        else { return nil }
        let lane = replica.fetchState.leaderLane ?? context.settings.lane
        if let known = streams.first(where: { $0.lane == lane }) {
            return known.takesPartitions ? known : nil
        }
        if streams.count >= Self.limit {
            relay?.noteMissingStream(from: leader)
        } else if retryTime <= now {
            let stream = ReplicaStream(to: leader, lane: lane, context, now: now)
            streams.append(stream)
            unopened.append(stream)
        }
        return nil
    }

    func close() { for stream in streams { stream.close() } }

    /// Hands out what the connections have to do, and forgets closed streams.
    func takeSteps(_ now: Duration, into effects: inout ReplicaEffects) {
        while let stream = unopened.popLast() { effects.streams.append((stream, .open)) }
        if !context.settings.usesStreams { close() }
        for stream in streams {
            guard let step = stream.takeStep(now) else { continue }
            effects.streams.append((stream, step))
            guard step == .close else { continue }
            streams.removeAll { $0 === stream }
            retryTime = now + context.settings.fetchBackoff
        }
    }
}

/// Settings for the controller quorum, the metadata log and replication.
extension BrokerSettings {
    public static let quorumVoters = BrokerSetting<[QuorumVoter]>(
        "controller.quorum.voters", default: [], .different,
        meaning: "the voters of the controller quorum, each as `ID@HOST:PORT`; without voters and"
            + " bootstrap servers, a controller node is the only voter")
    public static let quorumBootstrapServers = BrokerSetting<[HostAndPort]>(
        "controller.quorum.bootstrap.servers", default: [], .different,
        meaning: "addresses of controllers through which the node finds the quorum if"
            + " `controller.quorum.voters` is empty")
    public static let quorumElectionMilliseconds = BrokerSetting<Int>(
        "controller.quorum.election.timeout.ms", default: 250, .atLeast(1), .milliseconds,
        meaning: "milliseconds that a candidate waits for votes before it tries again; each wait"
            + " is random, from this value to twice as long")
    public static let quorumElectionBackoffMilliseconds = BrokerSetting<Int>(
        "controller.quorum.election.backoff.max.ms", default: 100, .atLeast(1), .milliseconds,
        meaning:
            "the longest random pause, in milliseconds, before a rejected candidate starts another election")
    public static let quorumFetchMilliseconds = BrokerSetting<Int>(
        "controller.quorum.fetch.timeout.ms", default: 500, .atLeast(1), .milliseconds,
        meaning: "milliseconds without a fetch response from the quorum leader after which a voter"
            + " starts an election")
    public static let quorumRequestMilliseconds = BrokerSetting<Int>(
        "controller.quorum.request.timeout.ms", default: 500, .atLeast(1), .milliseconds,
        meaning: "milliseconds that a node waits for the response to a Raft request")
    public static let quorumRetryMilliseconds = BrokerSetting<Int>(
        "controller.quorum.retry.backoff.ms", default: 20, .atLeast(0), .milliseconds,
        meaning: "milliseconds that a node waits before it retries a failed Raft request")
    public static let foundingWaitMilliseconds = BrokerSetting<Int>(
        "dmq.quorum.founding.wait.ms", default: -1, .atLeast(-1), .milliseconds,
        meaning: "milliseconds that a majority of empty voters waits for the others before it founds a"
            + " cluster; -1: a new cluster needs all its voters")
    public static let quorumLingerMilliseconds = BrokerSetting<Int>(
        "controller.quorum.append.linger.ms", default: 25, .atLeast(0), .milliseconds,
        meaning: "no effect; in Kafka, the time for which the quorum leader collects records for a sync")
    public static let zooKeeperServers = BrokerSetting<String?>(
        "zookeeper.connect", default: nil,
        meaning: "no effect; a broker that has it and is alone reports in health that it has joined no others"
    )
    public static let isolationFile = BrokerSetting<String?>(
        "dmq.isolation.file", default: nil,
        meaning: "for testing network partitions: a file with the IDs of nodes from which this"
            + " node cuts itself off, with > before an ID only for its own requests; read ten times a second")
    public static let heartbeatMilliseconds = BrokerSetting<Int>(
        "broker.heartbeat.interval.ms", default: 2000, .atLeast(1), .milliseconds,
        meaning: "milliseconds between a broker's heartbeats to the controller")
    public static let sessionMilliseconds = BrokerSetting<Int>(
        "broker.session.timeout.ms", default: 9000, .atLeast(1), .milliseconds,
        meaning: "the controller fences a broker that sends no heartbeat for this many milliseconds")
    public static let silenceMilliseconds = BrokerSetting<Int>(
        "dmq.broker.silence.timeout.ms", default: 1500, .atLeast(0), .milliseconds,
        meaning: "a broker that does not answer other brokers for this many milliseconds loses its"
            + " leaderships; 0: only when it is fenced")
    public static let probationMilliseconds = BrokerSetting<Int>(
        "dmq.broker.probation.ms", default: 30_000, .atLeast(0), .milliseconds,
        meaning: "milliseconds for which a demoted broker must be well before it leads again; doubles with"
            + " each further fault, up to 16 times")
    public static let registrationMilliseconds = BrokerSetting<Int>(
        "initial.broker.registration.timeout.ms", default: 60_000, .atLeast(1), .milliseconds,
        meaning:
            "milliseconds that a starting node waits for a cluster ID, and for each attempt to register")
    public static let controlledShutdown = BrokerSetting<Bool>(
        "controlled.shutdown.enable", default: true,
        meaning:
            "whether a broker has the leadership of its partitions moved to other brokers before it stops")
    public static let initialFeatures = BrokerSetting<InitialFeaturesChoice>(
        "dmq.new.cluster.features", default: .kafka42,
        meaning: "the feature levels with which a new cluster starts; older ones allow a move to that"
            + " Kafka release, but leave out share and streams groups, and `kafka-3.9` also"
            + " eligible leader replicas")
    public static let snapshotBytes = BrokerSetting<Int64>(
        "metadata.log.max.record.bytes.between.snapshots", default: 20 << 20, .atLeast(1), .bytes,
        meaning: "a node writes a metadata snapshot after this many bytes of new metadata records")
    public static let snapshotMilliseconds = BrokerSetting<Int64>(
        "metadata.log.max.snapshot.interval.ms", default: 3_600_000, .atLeast(0), .milliseconds,
        meaning: "a node writes a metadata snapshot at the latest after this many milliseconds, if"
            + " there are new records; 0: no time limit")
    public static let metadataSegmentBytes = BrokerSetting<Int>(
        "metadata.log.segment.bytes", default: 16 << 20, .atLeast(1 << 20), .bytes,
        meaning: "the maximum size in bytes of a segment of the metadata log")
    public static let metadataSegmentMilliseconds = BrokerSetting<Int64>(
        "metadata.log.segment.ms", default: 604_800_000, .atLeast(1), .milliseconds,
        meaning: "the metadata log starts a new segment when the first record of the active one is"
            + " this many milliseconds old")
    public static let metadataRetentionBytes = BrokerSetting<Int64>(
        "metadata.max.retention.bytes", default: 100 << 20, .atLeast(-1), .bytes,
        meaning: "when the metadata log and its snapshots exceed this many bytes, the oldest snapshots"
            + " and the records they cover are deleted; two snapshots are always kept; -1: no limit")
    public static let metadataRetentionMilliseconds = BrokerSetting<Int64>(
        "metadata.max.retention.ms", default: 604_800_000, .atLeast(-1), .milliseconds,
        meaning: "metadata snapshots older than this many milliseconds are deleted, except for the"
            + " newest two; -1: no limit")
    public static let metadataIdleMilliseconds = BrokerSetting<Int>(
        "metadata.max.idle.interval.ms", default: 500, .atLeast(0), .milliseconds,
        meaning: "no effect; in Kafka, the time between the no-op records of an idle quorum")
    public static let replicaLagMilliseconds = BrokerSetting<Int64>(
        "replica.lag.time.max.ms", default: 10_000, .atLeast(1), .milliseconds,
        meaning: "a follower that has not caught up with the leader's log end for this many"
            + " milliseconds is removed from the in-sync replicas")
    public static let replicaComparisonMilliseconds = BrokerSetting<Int64>(
        "dmq.replica.comparison.timeout.ms", default: 30_000, .atLeast(0), .milliseconds,
        meaning: "milliseconds that a replica waits after a crash to compare its log with that of"
            + " another eligible leader replica; then it may lead without the comparison")
    public static let replicaFetchWaitMilliseconds = BrokerSetting<Int>(
        "replica.fetch.wait.max.ms", default: 500, .atLeast(1), .milliseconds,
        meaning: "milliseconds that a follower's fetch waits at the leader for new records; up to"
            + " 20 times as long while its partitions are idle")
    public static let replicaFetchMinimumBytes = BrokerSetting<Int>(
        "replica.fetch.min.bytes", default: 1, .atLeast(1), .bytes,
        meaning: "the leader answers a follower's fetch without further waiting once this many"
            + " bytes are available")
    public static let replicaFetchMaximumBytes = BrokerSetting<Int>(
        "replica.fetch.max.bytes", default: 2 << 20, .atLeast(1), .bytes,
        meaning: "the maximum bytes per partition in a follower's fetch; a single larger batch is"
            + " still fetched whole")
    public static let replicaFetchResponseBytes = BrokerSetting<Int>(
        "replica.fetch.response.max.bytes", default: 10 << 20, .atLeast(1), .bytes,
        meaning: "the maximum bytes of all partitions together in a follower's fetch, and the window of a"
            + " replication stream")
    public static let replicaStreamEnable = BrokerSetting<Bool>(
        "dmq.replica.stream.enable", default: true, .any, .none, .clusterWide,
        meaning: "whether in-sync followers have their leaders push new records; they fetch them if this"
            + " is false, or if `replica.fetch.min.bytes` is above 1")
    public static let replicaStreamSharedLanes = BrokerSetting<Int>(
        "dmq.replica.stream.shared.lanes", default: 0, .integers(0...64),
        meaning: "how many lanes of a follower share one connection to a leader for small batches; 0: 16 on"
            + " a broker with at least eight lanes, and otherwise 1")
    public static let replicaFetchBackoffMilliseconds = BrokerSetting<Int>(
        "replica.fetch.backoff.ms", default: 1000, .atLeast(0), .milliseconds,
        meaning: "milliseconds that a follower waits before it fetches a partition again after an error")
    public static let replicaSocketMilliseconds = BrokerSetting<Int>(
        "replica.socket.timeout.ms", default: 30_000, .atLeast(1), .milliseconds,
        meaning: "milliseconds that a follower waits for the leader's response, in addition to"
            + " `replica.fetch.wait.max.ms`")
    public static let replicaFetchers = BrokerSetting<Int>(
        "num.replica.fetchers", default: 1, .integers(1...1024),
        meaning: "no effect; in Kafka, the number of threads that fetch from one leader")
    public static let replicaSelector = BrokerSetting<String?>(
        "replica.selector.class", default: nil, .any, .none, .clusterWide,
        meaning: "the replica from which consumers read: with"
            + " `org.apache.kafka.common.replica.RackAwareReplicaSelector` an in-sync replica in"
            + " their rack, with `org.apache.kafka.common.replica.LeaderSelector` the leader; if it is not"
            + " set, new clusters use the first, and those from Kafka or earlier releases the second")
    public static let clientRacks = BrokerSetting<ClientRackTable>(
        "dmq.client.racks", default: ClientRackTable(), .any, .none, .clusterWide,
        meaning: "the racks of clients that name none, by their address, as in"
            + " `10.0.0.0/20=a,10.0.16.0/20=b,fd00:c::/64=c`; the longest prefix applies")
    public static let highWatermarkCheckpointMilliseconds = BrokerSetting<Int64>(
        "replica.high.watermark.checkpoint.interval.ms", default: 60_000, .atLeast(1), .milliseconds,
        meaning: "milliseconds between checkpoints of the high watermarks; the shortest of the"
            + " three checkpoint intervals applies to all checkpoint files")
    public static let autoLeaderRebalance = BrokerSetting<Bool>(
        "auto.leader.rebalance.enable", default: true,
        meaning: "whether the controller periodically moves leadership back to the preferred replicas")
    public static let leaderImbalanceSeconds = BrokerSetting<Int64>(
        "leader.imbalance.check.interval.seconds", default: 300, .atLeast(1), .seconds,
        meaning: "seconds between the controller's checks for partitions that their preferred"
            + " replica does not lead")
    public static let leaderImbalancePercentage = BrokerSetting<Int>(
        "leader.imbalance.per.broker.percentage", default: 10, .integers(0...100), .percent,
        meaning: "a broker gets leadership back when other brokers lead more than this percentage"
            + " of the partitions for which it is the preferred replica")

    static let cluster = SettingFamily(
        title: "Controller quorum and replication",
        introduction: "A single node needs none of these settings.",
        settings: [
            quorumVoters.descriptor, quorumBootstrapServers.descriptor,
            quorumElectionMilliseconds.descriptor, quorumElectionBackoffMilliseconds.descriptor,
            quorumFetchMilliseconds.descriptor, quorumRequestMilliseconds.descriptor,
            quorumRetryMilliseconds.descriptor, quorumLingerMilliseconds.descriptor,
            foundingWaitMilliseconds.descriptor, zooKeeperServers.descriptor,
            heartbeatMilliseconds.descriptor, sessionMilliseconds.descriptor,
            silenceMilliseconds.descriptor, probationMilliseconds.descriptor,
            registrationMilliseconds.descriptor, controlledShutdown.descriptor, initialFeatures.descriptor,
            snapshotBytes.descriptor,
            snapshotMilliseconds.descriptor, metadataSegmentBytes.descriptor,
            metadataSegmentMilliseconds.descriptor, metadataRetentionBytes.descriptor,
            metadataRetentionMilliseconds.descriptor, metadataIdleMilliseconds.descriptor,
            replicaLagMilliseconds.descriptor, replicaComparisonMilliseconds.descriptor,
            replicaFetchWaitMilliseconds.descriptor,
            replicaFetchMinimumBytes.descriptor, replicaFetchMaximumBytes.descriptor,
            replicaFetchResponseBytes.descriptor, replicaStreamEnable.descriptor,
            replicaStreamSharedLanes.descriptor,
            replicaFetchBackoffMilliseconds.descriptor,
            replicaSocketMilliseconds.descriptor, replicaFetchers.descriptor,
            replicaSelector.descriptor, clientRacks.descriptor,
            highWatermarkCheckpointMilliseconds.descriptor,
            autoLeaderRebalance.descriptor,
            leaderImbalanceSeconds.descriptor, leaderImbalancePercentage.descriptor,
            isolationFile.descriptor,
        ])
}

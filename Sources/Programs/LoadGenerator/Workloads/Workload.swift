/// What a load writes and reads, and for how long.
struct Workload: Sendable {
    /// How the consumers of a subscription share its partitions.
    enum Reading: String, Sendable {
        case group = "consumer group"
        case queue = "share group"
        /// Each consumer has fixed partitions, and commits nothing.
        case assigned
    }

    /// The keys of records. All have the same size.
    struct Keys: Sendable {
        let count: Int
        let byteCount: Int
        let isRandom: Bool
    }

    var name: String
    /// A topic that is created only if it is missing, and stays. Nil: the run has topics of its own.
    var namedTopic: String?
    /// The group that reads the named topic, and stays.
    var namedGroup: String?
    var topicPrefix = "dmq-bench"
    var topicCount = 1
    var partitionCount = 1
    /// Nil: the cluster's default.
    var replicaCount: Int16?
    var topicSettings: [(name: String, value: String)] = []
    var producersPerTopic = 1
    var subscriptionsPerTopic = 1
    var consumersPerSubscription = 1
    var reading = Reading.group
    var keys: Keys?
    var payload = Payload.letters(byteCount: 1024)
    /// Properties of producers and consumers, such as the codec. Those from all other places replace them.
    var clientProperties: [GivenValue] = []
    /// What its files say that has no effect, or another one than in OpenMessaging.
    var warnings: [String] = []
    /// Whether the workload is meant to measure connections with TLS. It cannot switch TLS on.
    var expectsTLS = false
    /// Records a second over all producers; nil for as many as the cluster takes.
    var rate: Int?
    /// How the rate changes after the warm-up.
    var ramp: [Pace.Point] = []
    /// Whether the rate is to be found.
    var findsRate = false
    /// How long each transaction takes records; nil without transactions.
    var transactionMilliseconds: Int64?
    /// The consumers wait until so many bytes are unread.
    var backlogByteCount = 0
    /// The share of the backlog that must be read before `durationNanoseconds` begins.
    var drainRatio = 1.0
    var durationNanoseconds: UInt64 = 60_000_000_000
    /// Ends the run instead of the duration.
    var recordLimit: Int?
    var warmUpNanoseconds: UInt64 = 60_000_000_000
    var warmUpRecordLimit: Int?
    /// Whether `recordLimit` includes the records of the warm-up.
    var countsWarmUp = false
    /// How long a run without producers waits for the next of its `recordLimit` records.
    var idleNanoseconds: UInt64 = 10_000_000_000

    var producerCount: Int { topicCount * producersPerTopic }
    var subscriptionCount: Int { consumersPerSubscription > 0 ? topicCount * subscriptionsPerTopic : 0 }
    var consumerCount: Int { subscriptionCount * consumersPerSubscription }
    var writes: Bool { producerCount > 0 }
    var reads: Bool { consumerCount > 0 }

    /// The mean size of key and value.
    var recordByteCount: Double { payload.meanByteCount + Double(keys?.byteCount ?? 0) }

    /// What the values begin with. They stay as they are if no consumer reads them.
    var stampSize: Stamp.Size {
        reads && writes ? Stamp.Size(fitting: payload.leastByteCount) : .none
    }
}

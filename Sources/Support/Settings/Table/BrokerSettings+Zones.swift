/// Settings of replication through a bucket.
extension BrokerSettings {
    public static let replicaBucketURL = BrokerSetting<String?>(
        "dmq.replica.bucket.url", default: nil,
        meaning: "the bucket and prefix for replication, the same on all brokers; if not set,"
            + " `dmq.remote.storage.url`, whose endpoint and credentials apply in both cases")
    public static let replicaBucketIntervalMilliseconds = BrokerSetting<Int64>(
        "dmq.replica.bucket.interval.ms", default: 250, .integers(1...60_000), .milliseconds, .clusterWide,
        meaning: "milliseconds after a broker's last upload at which it uploads an object that is not full;"
            + " at most a twentieth of `replica.lag.time.max.ms` applies")
    public static let replicaBucketObjectBytes = BrokerSetting<Int>(
        "dmq.replica.bucket.object.bytes", default: 4 << 20, .integers(1024...67_108_864), .bytes,
        .clusterWide, meaning: "the size in bytes at which an object is uploaded at once")
    public static let replicaBucketTimeoutMilliseconds = BrokerSetting<Int64>(
        "dmq.replica.bucket.timeout.ms", default: 1_500, .integers(1...600_000), .milliseconds, .clusterWide,
        meaning: "milliseconds for an upload or a download, after which the records go directly; at most a"
            + " sixth of `replica.lag.time.max.ms` applies")
    public static let replicaBucketRetentionMilliseconds = BrokerSetting<Int64>(
        "dmq.replica.bucket.retention.ms", default: 30_000, .integers(100...3_600_000), .milliseconds,
        meaning: "milliseconds within which a broker deletes its objects; each stays at least half as long")
    public static let replicaBucketMemoryBytes = BrokerSetting<Int64>(
        "dmq.replica.bucket.memory.bytes", default: 256 << 20, .atLeast(1), .bytes,
        meaning: "the memory in bytes for downloads; if not set, at most a sixteenth of `dmq.memory.bytes`")

    static let bucketReplication = SettingFamily(
        title: "Replication through the bucket",
        introduction: "These apply to topics with `dmq.replica.bucket.enable=true`.",
        settings: [
            replicaBucketURL.descriptor, replicaBucketIntervalMilliseconds.descriptor,
            replicaBucketObjectBytes.descriptor, replicaBucketTimeoutMilliseconds.descriptor,
            replicaBucketRetentionMilliseconds.descriptor, replicaBucketMemoryBytes.descriptor,
        ])
}

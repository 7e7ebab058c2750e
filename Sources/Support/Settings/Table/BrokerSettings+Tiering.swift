/// Settings of uploads to tiered storage, and of reads from it.
extension BrokerSettings {
    public static let remoteSystemEnable = BrokerSetting<Bool?>(
        "remote.log.storage.system.enable", default: nil,
        meaning: "false switches tiered storage off; otherwise it is on if `dmq.remote.storage.url` is set")
    public static let remoteTaskMilliseconds = BrokerSetting<Int64>(
        "remote.log.manager.task.interval.ms", default: 5_000, .atLeast(1), .milliseconds,
        meaning: "milliseconds between two checks for segments to upload or delete, and before a retry")
    public static let remoteCopyRate = BrokerSetting<Int64>(
        "remote.log.manager.copy.max.bytes.per.second", default: .max, .atLeast(1), .bytesPerSecond,
        .clusterWide, meaning: "the most bytes per second that a broker uploads")
    public static let remoteFetchRate = BrokerSetting<Int64>(
        "remote.log.manager.fetch.max.bytes.per.second", default: .max, .atLeast(1), .bytesPerSecond,
        .clusterWide, meaning: "the most bytes per second that a broker downloads for consumers")
    public static let remoteCopierThreads = BrokerSetting<Int>(
        "remote.log.manager.copier.thread.pool.size", default: 10, .atLeast(1),
        meaning: "the most segments that a broker uploads at a time")
    public static let remoteExpirationThreads = BrokerSetting<Int>(
        "remote.log.manager.expiration.thread.pool.size", default: 10, .atLeast(1),
        meaning: "the most threads that write manifests and delete objects")
    public static let remoteReaderThreads = BrokerSetting<Int>(
        "remote.log.reader.threads", default: 10, .atLeast(1),
        meaning: "the most downloads for consumers at a time, and the most searches by timestamp")
    public static let remoteListOffsetsMilliseconds = BrokerSetting<Int64>(
        "remote.list.offsets.request.timeout.ms", default: 30_000, .atLeast(1), .milliseconds, .clusterWide,
        meaning: "milliseconds that a search by timestamp may take in the bucket, unless the request has"
            + " its own time-out")
    public static let remoteChunkBytes = BrokerSetting<Int>(
        "dmq.remote.chunk.bytes", default: 4 << 20, .integers(64...67_108_864), .bytes,
        meaning: "the size in bytes of the parts in which segments that are uploaded now will be downloaded")
    public static let remoteCacheBytes = BrokerSetting<Int64>(
        "dmq.remote.cache.bytes", default: 512 << 20, .atLeast(1), .bytes, .clusterWide,
        meaning: "the disk space in bytes for downloaded parts of segments, which all consumers share")
    public static let remoteCacheDirectory = BrokerSetting<String?>(
        "dmq.remote.cache.dir", default: nil,
        meaning: "the directory of that cache; if not set, the first log directory that works")
    public static let remoteDescribeMilliseconds = BrokerSetting<Int64>(
        "dmq.remote.describe.interval.ms", default: 60_000, .atLeast(1), .milliseconds,
        meaning: "milliseconds between two copies of changed group offsets to the bucket")
    public static let remoteSweepMilliseconds = BrokerSetting<Int64>(
        "dmq.remote.sweep.interval.ms", default: 3_600_000, .atLeast(1), .milliseconds,
        meaning: "milliseconds between two searches of a partition's objects for leftovers of crashes")

    static let tiering = SettingFamily(
        title: "Tiered storage",
        introduction: "These apply to topics with `remote.storage.enable=true`.",
        settings: [
            remoteSystemEnable.descriptor, remoteTaskMilliseconds.descriptor, remoteCopyRate.descriptor,
            remoteFetchRate.descriptor, remoteCopierThreads.descriptor, remoteExpirationThreads.descriptor,
            remoteReaderThreads.descriptor, remoteListOffsetsMilliseconds.descriptor,
            remoteChunkBytes.descriptor, remoteCacheBytes.descriptor, remoteCacheDirectory.descriptor,
            remoteDescribeMilliseconds.descriptor, remoteSweepMilliseconds.descriptor,
        ])
}

/// A workload that `dmq-bench` knows by its name.
struct BuiltInWorkload {
    let name: String
    let summary: String
    /// A workload file.
    let text: String

    private init(_ name: String, _ summary: String, _ lines: String...) {
        (self.name, self.summary) = (name, summary)
        let times = ["warmupDurationMinutes: 0.25", "testDurationMinutes: 1"]
        text = (["# \(summary)", "name: \(name)"] + lines + times).joined(separator: "\n") + "\n"
    }

    static let all = [
        BuiltInWorkload(
            "latency", "A light load that shows the time from a producer to a consumer",
            "partitionsPerTopic: 6", "messageSize: 1024", "producerRate: 1000"),
        BuiltInWorkload(
            "throughput", "As many records of 1 KiB as the cluster takes, all of them read",
            "partitionsPerTopic: 16", "messageSize: 1024", "producersPerTopic: 4",
            "consumerPerSubscription: 4", "producerRate: unlimited"),
        BuiltInWorkload(
            "keyed", "Keys spread the records over 100 partitions, so batches are small",
            "partitionsPerTopic: 100", "keyDistributor: RANDOM_NANO", "messageSize: 1024",
            "producersPerTopic: 4", "consumerPerSubscription: 4", "producerRate: 20000"),
        BuiltInWorkload(
            "fan-out", "Five groups read every record",
            "partitionsPerTopic: 16", "messageSize: 1024", "subscriptionsPerTopic: 5",
            "consumerPerSubscription: 2", "producerRate: 10000"),
        BuiltInWorkload(
            "backlog", "Consumers catch up on 1 GiB while the producers go on",
            "partitionsPerTopic: 16", "messageSize: 1024", "producersPerTopic: 2",
            "consumerPerSubscription: 4", "producerRate: 30000", "consumerBacklogSizeGB: 1"),
        BuiltInWorkload(
            "ramp", "The rate rises from 1,000 to 50,000 records a second, stays there, and drops",
            "partitionsPerTopic: 16", "messageSize: 1024", "producersPerTopic: 2",
            "consumerPerSubscription: 2", "producerRate: 1000",
            "producerRateRamp: 40s=50000, 50s=50000, 50s=1000"),
        BuiltInWorkload(
            "transactions", "Producers commit every 100 ms, and consumers read committed records",
            "partitionsPerTopic: 16", "messageSize: 1024", "producersPerTopic: 4",
            "consumerPerSubscription: 2", "producerRate: 10000", "transactionDurationMs: 100"),
        BuiltInWorkload(
            "queue", "Eight workers of a share group take jobs from four partitions",
            "partitionsPerTopic: 4", "messageSize: 256", "subscriptionType: share",
            "consumerPerSubscription: 8", "producerRate: 5000"),
        BuiltInWorkload(
            "many-clients", "5,000 producers write one record a second each",
            "partitionsPerTopic: 16", "messageSize: 256", "producersPerTopic: 5000",
            "consumerPerSubscription: 4", "producerRate: 5000"),
        BuiltInWorkload(
            "tls-keyed", "TLS, LZ4, keys on 100 partitions and three groups together, as in production",
            "partitionsPerTopic: 100", "keyDistributor: RANDOM_NANO", "messageSize: 1024", compressible,
            "producersPerTopic: 4", "subscriptionsPerTopic: 3", "consumerPerSubscription: 2",
            "producerRate: 20000", "expectsTLS: true", clientConfig("compression.type=lz4")),
        BuiltInWorkload(
            "tls-fan-out", "As many large batches as the cluster takes, read by four groups over TLS",
            "partitionsPerTopic: 6", "messageSize: 1024", "subscriptionsPerTopic: 4",
            "producerRate: unlimited", "expectsTLS: true", clientConfig("batch.size=131072")),
        BuiltInWorkload(
            "bulk-zstd", "As many large batches as the cluster takes, compressed with zstd",
            "partitionsPerTopic: 6", "messageSize: 1024", compressible, "producerRate: unlimited",
            clientConfig("batch.size=131072", "compression.type=zstd")),
    ]

    /// Values that a codec shrinks to about two fifths.
    private static let compressible = """
        useRandomizedPayloads: true
        randomBytesRatio: 0.4
        randomizedPayloadPoolSize: 4000
        """

    private static func clientConfig(_ properties: String...) -> String {
        (["clientConfig: |"] + properties).joined(separator: "\n  ")
    }
}

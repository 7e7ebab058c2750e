import CBaseline
import DMQClient
internal import ObjectStore
import RecordFormat
internal import RemoteLog
import SystemIO

/// Nodes with a prefix of their own in the measured store. Its objects are deleted with the last reference.
final class TieredSite {
    let store: any ObjectStore
    let options: BrokerOptions
    let cluster: TestedCluster
    /// Holds the store, unless the settings have a URL.
    private let directory: WorkDirectory

    /// The topic has one partition.
    private static let partition = TopicPartition(topic: TestedCluster.topic, partition: 0)
    private static let enableSetting = "remote.storage.enable"

    init(_ given: BrokerOptions, nodeCount: Int = 1) throws {
        directory = try WorkDirectory(in: given.suite.directory)
        let (family, name) = ("dmq.remote.storage.", "dmq-bench-\(SystemRandom.seed())")
        let key = family + "url="
        let parent = given.settings.last { $0.hasPrefix(key) }.map { String($0.dropFirst(key.count)) }
        let url = "\(parent ?? "file://\(directory.path)")/\(name)"
        if url.hasPrefix("file://") {
            try directory.fileSystem.createDirectory(String(url.dropFirst("file://".count)))
        }
        let pairs = given.settings.filter { $0.hasPrefix(family) }
        store = try ObjectStores.open(url, ObjectStores.settings(file: nil, pairs: pairs))
        // The cache is smaller than the topic, so that every pass of a backfill downloads it.
        let usual = [
            "log.segment.bytes=\(64 << 20)", "log.segment.delete.delay.ms=0",
            "log.retention.check.interval.ms=100",
            "remote.log.manager.task.interval.ms=100", "dmq.remote.cache.bytes=\(128 << 20)",
        ]
        options = given.with(\.partitionCount, 1).with(\.settings, usual + given.settings + [key + url])
        cluster = try options.nodes(count: nodeCount).start()
    }

    deinit {
        for node in cluster.runningNodes { cluster.kill(node) }
        for object in (try? store.listAll(prefix: "")) ?? [] { try? store.delete(object.key) }
    }

    /// A node whose records are only in the store.
    static func evicted(_ options: BrokerOptions) throws -> TieredSite {
        let site = try TieredSite(options)
        try site.load().fill(site.options.batchCount)
        try site.upload()
        try site.alter([("local.retention.ms", .set("1"))]) { $0.localStartOffset }
        return site
    }

    /// A stopped node that has restored a manifest of segments without objects, which a start does not read.
    static func restored(_ segmentCount: Int, _ options: BrokerOptions) throws -> TieredSite {
        let site = try TieredSite(options)
        let now = SystemClock().wallClockMilliseconds()
        let segments = (0..<Int64(segmentCount)).map { number -> RemoteSegment in
            var segment = RemoteSegment(
                Offset(number)..<Offset(number + 1), leaderEpoch: LeaderEpoch(0), nonce: SystemRandom.seed())
            (segment.byteCount, segment.newestMilliseconds) = (1 << 30, now)
            segment.lastEpoch = LeaderEpoch(0)
            return segment
        }
        guard let manifest = RemoteManifest().applying(RemoteLogChange(segments: segments)) else {
            throw BenchmarkError.wrongResult("the segments make no manifest")
        }
        let keys = PartitionKeys(folder: "benchmark", partition: 0)
        try BucketWriter(site.store).publish(manifest, keys)
        try site.ask { client in
            let topic = NewTopic(
                partition.topic, partitions: 1,
                settings: [(enableSetting, "true"), ("dmq.remote.restore.folder", keys.folder)])
            for result in try await Admin(client).createTopics([topic]).values { _ = try result.get() }
        }
        try site.awaitSegments(segmentCount)
        try site.cluster.stop(0)
        return site
    }

    /// Makes the topic, which is not tiered yet.
    func load() throws -> PreparedLoad {
        try cluster.makeTopic(partitionCount: 1)
        return try PreparedLoad(on: cluster, options)
    }

    /// Tiers the topic, and returns when all its records are uploaded. Later ones stay in the active segment.
    func upload() throws {
        let interval = "dmq.remote.upload.interval.ms"
        try alter([(Self.enableSetting, .set("true")), (interval, .set("1"))]) { $0.endOffset }
        try alter([(interval, .delete)]) { $0.endOffset }
    }

    /// Returns when exactly these replicas are in sync.
    func assign(_ replicas: [Int32]) throws {
        try ask { client in
            let (admin, topic) = (Admin(client), Self.partition.topic)
            for result in try await admin.reassign([Self.partition: replicas]).values { try result.get() }
            try await Self.wait(for: "the replicas") {
                let found = try await admin.describeTopics([topic])[topic]?.get()
                return found?.partitions.first?.inSyncReplicas.count == replicas.count
            }
        }
    }

    func awaitSegments(_ count: Int) throws {
        try ask { client in
            try await Self.wait(for: "the segments") {
                try await Self.remoteLog(client)?.segmentCount == Int64(count)
            }
        }
    }

    /// Reads the topic from its beginning with a consumer at its defaults.
    /// - Returns: also the milliseconds until the first record.
    func consume(until deadline: UInt64 = .max) throws -> (byteCount: UInt64, firstRecord: Double?) {
        try ask { [partition = Self.partition] client in
            let end = try await client.offsets([partition], .latest)[partition]?.offset ?? .zero
            let consumer = try Consumer(client)
            defer { consumer.close() }
            var (byteCount, firstRecord, position): (UInt64, Double?, Offset) = (0, nil, .zero)
            let start = dmq_nanoseconds()
            consumer.assign([partition: .offset(position)])
            while position < end, position == .zero || dmq_nanoseconds() < deadline {
                guard let records = try await consumer.fetch(milliseconds: 60_000) else {
                    throw BenchmarkError.broker("no records at offset \(position)")
                }
                firstRecord = firstRecord ?? Double(dmq_nanoseconds() - start) / 1e6
                byteCount += UInt64(records.byteCount)
                position = records.nextPosition
            }
            return (byteCount, firstRecord)
        }
    }

    /// Changes the topic's settings, and waits until `offset` has reached the end of the log.
    private func alter(
        _ changes: [(name: String, change: ConfigChange)],
        offset: @escaping @Sendable (RemoteLogDescription) -> Offset
    ) throws {
        try ask { [partition = Self.partition] client in
            let end = try await client.offsets([partition], .latest)[partition]?.offset
            try await Admin(client).alterSettings(of: .topic(partition.topic), changes)
            try await Self.wait(for: changes[0].name) { try await Self.remoteLog(client).map(offset) == end }
        }
    }

    private func ask<Value: Sendable>(_ body: @escaping @Sendable (Client) async throws -> Value) throws
        -> Value
    {
        let configuration = ClientConfiguration(bootstrapServers: [cluster.address(of: 0)])
        return try blocking { try await withClient(configuration, body) }
    }

    /// Asks again and again, for at most ten minutes. The pauses grow, since answers cost CPU time.
    private static func wait(for what: String, until isTrue: () async throws -> Bool) async throws {
        let start = dmq_nanoseconds()
        while try await !isTrue() {
            let waited = dmq_nanoseconds() - start
            if waited > 600_000_000_000 { throw BenchmarkError.broker("waited in vain for \(what)") }
            dmq_nap(max(5_000_000, waited / 20))
        }
    }

    private static func remoteLog(_ client: Client) async throws -> RemoteLogDescription? {
        let directories = try await Admin(client).describeLogDirectories().found
        if let failure = directories.first?.remoteStorage?.failure { throw BenchmarkError.broker(failure) }
        return directories.flatMap(\.replicas).compactMap(\.remote).first
    }
}

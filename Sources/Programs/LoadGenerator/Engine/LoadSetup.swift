import Base
import DMQClient
import SystemIO
internal import TextFormats

/// All that a run is given.
struct LoadSetup: Sendable {
    var workload: Workload
    var settings: ClientSettings
    /// The most threads that make records, and the most network threads of the clients.
    var threadLimit = Machine.coreCount
    /// For the records that the producers of this machine hold together, and again for those of its
    /// consumers. Nil: 512 MiB, or one client's buffer if that is larger.
    var memoryByteCount: Int?
    var machineCount = 1
    /// Tells runs apart that meet at the same time.
    var meetingName = "default"
    var keepsTopics = false
    var brokerPID: Int?
    var showsProgress = false
    /// The current profile, if it alone has chosen the cluster.
    var unnamedProfile: String?
    /// What a search for the limit looks for, in words.
    var goal: String?
    /// What was given and has no effect, or is expected and missing. The result repeats them as notes.
    var warnings: [String] = []
}

/// A line of a result that says what it depends on.
typealias Setting = (name: String, value: String)

extension LoadSetup {
    var budgetByteCount: Int {
        memoryByteCount
            ?? max(512 << 20, settings.producer.bufferByteCount, settings.group.fetching.prefetchByteCount)
    }

    /// Adapts the settings of the clients to the workload and to the memory.
    mutating func fit() {
        settings.fit(workload)
        let share = budgetByteCount / max(1, workload.consumerCount / machineCount)
        settings.group.fetching.prefetchByteCount = min(settings.group.fetching.prefetchByteCount, share)
    }

    /// What the machines of a run must agree on.
    var purpose: [String] {
        let own: [Setting] = [
            ("dmq-bench", Release.version), ("machines", "\(machineCount)"),
            ("partitions", "\(workload.partitionCount)"), ("limit", goal ?? "none"),
            ("replicas", workload.replicaCount.map { "\($0)" } ?? "default"),
            ("keep-topics", "\(keepsTopics)"),
            ("topic-config", workload.topicSettings.map { "\($0.name)=\($0.value)" }.joined(separator: ",")),
        ]
        return (own + load + clients).map { "\($0.name) \($0.value)" }
    }

    /// All that a result depends on, without secrets.
    func described(_ cluster: ClusterFacts) -> [Setting] {
        let topic: [Setting] = workload.namedTopic.map { [("topic", $0)] } ?? []
        let security = [settings.access.tls.map { _ in "TLS" }, settings.access.login.map { _ in "SASL" }]
        let access: [Setting] = [
            ("bootstrap", settings.access.bootstrapServers.joined(separator: ",")),
            (
                "security",
                security.allSatisfy { $0 == nil }
                    ? "none" : security.compactMap { $0 }.joined(separator: " and ")
            ),
            ("dmq-bench", Release.version), ("machines", "\(machineCount)"),
            ("cores", "\(Machine.coreCount)"),
            ("threads", "\(threadLimit)"),
        ]
        let rack: [Setting] = settings.access.rack.map { [("rack", $0)] } ?? []
        return topic + cluster.topic + load + clients + cluster.brokers + rack + access
    }

    private var load: [Setting] {
        var list: [Setting] = workload.namedTopic == nil ? [("topics", "\(workload.topicCount)")] : []
        if workload.writes {
            list += [
                ("producers", "\(workload.producerCount)"),
                ("record-bytes", "\(Int(workload.payload.meanByteCount))"),
                ("payload", workload.payload.description), ("keys", "\(workload.keys?.count ?? 0)"),
                ("rate", workload.rate.map { "\($0)" } ?? (workload.findsRate ? "searched" : "unlimited")),
                workload.recordLimit.map { ("records", "\($0)") }
                    ?? ("duration", DurationText.format(nanoseconds: workload.durationNanoseconds)),
                ("warm-up", DurationText.format(nanoseconds: workload.warmUpNanoseconds)),
            ]
            if !workload.ramp.isEmpty {
                let points = workload.ramp.map {
                    "\(DurationText.format(nanoseconds: $0.nanoseconds))=\($0.rate)"
                }
                list.append(("ramp", points.joined(separator: " ")))
            }
            if let count = workload.warmUpRecordLimit { list.append(("warm-up-records", "\(count)")) }
            if let keys = workload.keys { list.append(("key-order", keys.isRandom ? "random" : "in turn")) }
            if let time = workload.transactionMilliseconds { list.append(("transaction-ms", "\(time)")) }
        }
        guard workload.reads else { return list }
        list += [
            ("consumers", "\(workload.consumerCount)"), ("subscriptions", "\(workload.subscriptionCount)"),
            ("reading", workload.reading.rawValue),
        ]
        if workload.backlogByteCount > 0 {
            list.append(("backlog", ByteCountText.format(Int64(workload.backlogByteCount))))
            list.append(("drain-ratio", "\(workload.drainRatio)"))
        }
        return list
    }

    private var clients: [Setting] {
        let (producer, group, fetching) = (settings.producer, settings.group, settings.group.fetching)
        var list: [Setting] = []
        if workload.writes {
            list += [
                ("batch", "\(producer.batchByteCount)"), ("linger-ms", "\(producer.lingerMilliseconds)"),
                ("codec", "\(producer.codec)"),
                ("acks", producer.acknowledgement == .all ? "all" : "\(producer.acknowledgement.rawValue)"),
                ("idempotence", "\(settings.isIdempotent)"), ("in-flight", "\(producer.inFlightPerBroker)"),
                ("buffer", "\(producer.bufferByteCount)"), ("request-bytes", "\(producer.requestByteCount)"),
            ]
            if budgetByteCount / producer.bufferByteCount < workload.producerCount / machineCount {
                list.append(("all-buffers", "\(budgetByteCount)"))
            }
            if let level = producer.compressionLevel { list.append(("level", "\(level)")) }
            if producer.isRackAware { list.append(("rack-aware", "true")) }
        }
        guard workload.reads else { return list }
        list += [
            ("fetch-wait-ms", "\(fetching.waitMilliseconds)"), ("fetch-max", "\(fetching.maximumByteCount)"),
            ("isolation", fetching.isolation == .readCommitted ? "read_committed" : "read_uncommitted"),
            ("checksums", "\(fetching.checksChecksums)"),
        ]
        if workload.reading == .queue { return list + [("fetch-records", "\(settings.pollRecordCount)")] }
        list += [
            ("fetch-min", "\(fetching.minimumByteCount)"),
            ("fetch-partition-max", "\(fetching.partitionByteCount)"),
            ("prefetch", "\(fetching.prefetchByteCount)"),
        ]
        guard workload.reading == .group else { return list }
        return list + [
            ("group-protocol", "\(group.groupProtocol)"), ("commit-ms", "\(group.commitMilliseconds ?? 0)"),
        ]
    }
}

import Base
import DMQClient
import RecordFormat
internal import TextFormats

/// The settings of a load's clients. The defaults are those of Kafka's Java clients.
struct ClientSettings: Sendable {
    /// The connections to the cluster.
    var access: ClientConfiguration
    var producer = ProducerConfiguration()
    /// Its name and topics are set for each subscription. All consumers use its `fetching`.
    var group = GroupConsumerConfiguration(groupID: "", topics: [])
    /// The most records in a fetch from a queue.
    var pollRecordCount = 500
    /// Whether `fetching.isolation` was chosen. Otherwise it follows the workload.
    private(set) var hasIsolation = false
    private var commitsAutomatically = true
    private var commitMilliseconds: Int64 = 5_000
    private var commitLingerMilliseconds: Int64 = 0

    /// With `enable.auto.commit=false` or an interval of 0, OpenMessaging's consumers commit after every
    /// poll, without waiting.
    private static let ownCommitMilliseconds: Int64 = 100
    static let codecs: [(word: String, value: CompressionCodec)] = CompressionCodec.allCases.map {
        ("\($0)", $0)
    }

    init(access: ClientConfiguration) {
        self.access = access
        (producer.lingerMilliseconds, producer.bufferByteCount) = (5, 32 << 20)
        producer.allowsDuplicates = true
        group.start = .earliest
    }

    /// Takes a property of Kafka's clients.
    /// - Returns: false if it has no effect.
    mutating func set(_ given: GivenValue) throws(LoadError) -> Bool {
        if try setProducer(given) { return true }
        if try setConsumer(given) { return true }
        switch given.name {
        case "request.timeout.ms": access.requestMilliseconds = try given.milliseconds(from: 1)
        case "default.api.timeout.ms": access.apiMilliseconds = try given.milliseconds(from: 1)
        case "metadata.max.age.ms": access.metadataAgeMilliseconds = max(1, try given.milliseconds(from: 0))
        case "retry.backoff.ms": access.backoffMilliseconds = max(1, try given.milliseconds(from: 0))
        // These have an effect only with another value than the one that the generator always has.
        case "retries": return try given.integer(0...Int(Int32.max)) == Int32.max
        case "auto.offset.reset": return given.word == "earliest"
        default: return false
        }
        return true
    }

    private mutating func setProducer(_ given: GivenValue) throws(LoadError) -> Bool {
        switch given.name {
        case "acks":
            producer.acknowledgement = try given.choice([
                ("0", .none), ("1", .leader), ("all", .all), ("-1", .all),
            ])
        case "enable.idempotence": producer.isIdempotent = try given.flag()
        case "linger.ms": producer.lingerMilliseconds = try given.milliseconds(from: 0)
        case "batch.size": producer.batchByteCount = max(1, try given.integer(0...1 << 30))
        case "buffer.memory": producer.bufferByteCount = try given.integer(1...1 << 40)
        case "max.request.size": producer.requestByteCount = try given.integer(1...1 << 30)
        case "compression.type": producer.codec = try given.choice(Self.codecs)
        case "compression.\(producer.codec).level":
            producer.compressionLevel = try given.integer(-131_072...22)
        case "max.in.flight.requests.per.connection": producer.inFlightPerBroker = try given.integer(1...1000)
        case "delivery.timeout.ms": producer.deliveryMilliseconds = try given.milliseconds(from: 1)
        case "transactional.id": producer.transactionalID = given.word
        case "transaction.timeout.ms":
            producer.transactionMilliseconds = Int32(try given.milliseconds(from: 1))
        case "partitioner.rack.aware": producer.isRackAware = try given.flag()
        default: return false
        }
        return true
    }

    private mutating func setConsumer(_ given: GivenValue) throws(LoadError) -> Bool {
        let sizes = 1...Int(Int32.max)
        switch given.name {
        case "fetch.min.bytes": group.fetching.minimumByteCount = try given.integer(0...sizes.upperBound)
        case "fetch.max.bytes":
            group.fetching.maximumByteCount = max(1, try given.integer(0...sizes.upperBound))
        case "max.partition.fetch.bytes":
            group.fetching.partitionByteCount = max(1, try given.integer(0...sizes.upperBound))
        case "fetch.max.wait.ms": group.fetching.waitMilliseconds = max(1, try given.milliseconds(from: 0))
        case "check.crcs": group.fetching.checksChecksums = try given.flag()
        case "isolation.level":
            group.fetching.isolation = try given.choice([
                ("read_uncommitted", .readUncommitted), ("read_committed", .readCommitted),
            ])
            hasIsolation = true
        case "group.protocol":
            group.groupProtocol = try given.choice([("classic", .classic), ("consumer", .consumer)])
        case "session.timeout.ms": group.sessionMilliseconds = Int32(try given.milliseconds(from: 1))
        case "heartbeat.interval.ms": group.heartbeatMilliseconds = try given.milliseconds(from: 1)
        case "max.poll.records": pollRecordCount = try given.integer(sizes)
        case "enable.auto.commit": commitsAutomatically = try given.flag()
        case "auto.commit.interval.ms":
            let interval = try given.milliseconds(from: 0)
            commitMilliseconds = interval == 0 ? Self.ownCommitMilliseconds : interval
        // A property of Redpanda's driver: the least time between the commits that it makes itself.
        case "offsetCommitLingerMs":
            commitLingerMilliseconds = Int64(try given.integer(Int(Int32.min)...sizes.upperBound))
        default: return false
        }
        group.commitMilliseconds =
            commitsAutomatically
            ? commitMilliseconds : max(Self.ownCommitMilliseconds, commitLingerMilliseconds)
        return true
    }

    /// Takes properties in their order; a later one wins.
    /// - Returns: a warning for each that has no effect.
    mutating func set(_ properties: [GivenValue], readsQueue: Bool) throws(LoadError) -> [String] {
        // A level belongs to its codec, wherever that is named.
        let isLevel = { (given: GivenValue) in
            given.name.hasPrefix("compression.") && given.name.hasSuffix(".level")
        }
        var warnings: [String] = []
        for given in properties.filter({ !isLevel($0) }) + properties.filter(isLevel) {
            if try set(given), readsQueue || given.name != "max.poll.records" { continue }
            // A line that lacks its backslash makes a key of the next part of a secret.
            let isShown =
                given.name == "retries"
                || SecretText.isName(given.name, secrets: ClientProperties.secretNames)
            warnings.append("\(given.origin): \(isShown ? given.name : "an unknown key") has no effect")
        }
        return warnings
    }

    /// Adapts the settings to each other and to a workload.
    mutating func fit(_ workload: Workload) {
        producer.requestByteCount = max(
            producer.requestByteCount, producer.batchByteCount, workload.payload.largestByteCount)
        producer.bufferByteCount = max(producer.bufferByteCount, 2 * producer.batchByteCount)
        if !hasIsolation {
            group.fetching.isolation =
                workload.transactionMilliseconds == nil ? .readUncommitted : .readCommitted
        }
    }

    var isIdempotent: Bool { producer.isIdempotent ?? (producer.acknowledgement == .all) }
}

extension GivenValue {
    fileprivate func milliseconds(from least: Int) throws(LoadError) -> Int64 {
        Int64(try integer(least...Int(Int32.max)))
    }
}

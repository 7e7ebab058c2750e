import Base
internal import TextFormats

/// What one phase has measured, on one machine or on all.
package struct Measurement: Sendable {
    /// The moments, from the start on, at which a backlog was complete and was gone.
    struct Backlog: Sendable {
        var builtNanoseconds: UInt64?
        var drainedNanoseconds: UInt64?
    }

    static let percents: [(name: String, percent: Double)] = [
        ("p50", 50), ("p90", 90), ("p99", 99), ("p99.9", 99.9), ("p99.99", 99.99), ("max", 100),
    ]

    /// The records a second that were due, with a ramp at its start; nil for as many as possible.
    var rate: Int?
    var ramp: [Pace.Point] = []
    /// For how long they were due; 0 if a number of records has ended the phase.
    var offeredNanoseconds: UInt64
    /// The records that the producers have taken.
    var queuedCount = 0
    /// Acknowledged records, with the time until their acknowledgement.
    package var written: Flow?
    /// With the time from when a record was due until a consumer had it.
    package var read: Flow?
    package var client = ProcessorTime(user: 0, system: 0)
    package var broker: ProcessorTime?
    var backlog: Backlog?
    /// These three are of all machines.
    var failureCount = 0
    var unreadCount = 0
    var rebalanceCount = 0
    /// Whether records are unread because the consumers were not waited for.
    var isCutShort = false
    var firstError: String?
    /// Why the generator was the limit.
    var bottlenecks: [String] = []

    var pace: Pace? { rate.map { Pace(rate: $0, ramp: ramp) } }
    var seconds: Double { max(written?.seconds ?? 0, read?.seconds ?? 0) }

    /// The flow whose latency matters most: to the consumers if that was measured.
    var outermost: Flow? { read?.points.contains { !$0.latency.isEmpty } == true ? read : written ?? read }

    /// The bytes of keys and values for each byte that was sent.
    var compressionRatio: Double? {
        written.flatMap { $0.batchByteCount > 0 ? Double($0.byteCount) / Double($0.batchByteCount) : nil }
    }

    /// The share of the records that were due and that the producers have not taken in time.
    var unsentShare: Double {
        let due = pace?.dueCount(within: offeredNanoseconds) ?? 0
        return due < 1 ? 0 : max(0, (due.rounded(.down) - Double(queuedCount)) / due)
    }

    mutating func fail(_ reason: String) {
        (failureCount, firstError) = (failureCount + 1, firstError ?? reason)
    }

    /// CPU seconds for each GB that went through the brokers, once for each way.
    func secondsPerGigabyte(_ time: ProcessorTime) -> Double? {
        let byteCount = (written?.byteCount ?? 0) + (read?.byteCount ?? 0)
        return byteCount == 0 ? nil : time.total / (Double(byteCount) / 1e9)
    }
}

extension Measurement {
    /// - Parameter parts: of each machine; at least one.
    init(merging parts: [Measurement]) {
        self = parts[0]
        for part in parts.dropFirst() {
            if let flow = part.written { written?.merge(flow) }
            if let flow = part.read { read?.merge(flow) }
            queuedCount += part.queuedCount
            client = ProcessorTime(
                user: client.user + part.client.user, system: client.system + part.client.system)
            firstError = firstError ?? part.firstError
        }
        bottlenecks = parts.enumerated().flatMap { place, part in
            part.bottlenecks.map { "on machine \(place + 1) \($0)" }
        }
    }

    // MARK: JSON

    /// - Parameter isWhole: adds the time series and histograms, without which it cannot be read again.
    func write(to json: inout JSONText, isWhole: Bool) {
        json.field("seconds", seconds)
        if let rate { json.field("offeredRecordsPerSecond", rate) }
        if !ramp.isEmpty {
            json.array("ramp") { json in
                for point in ramp {
                    json.object { json in
                        json.field("nanoseconds", point.nanoseconds)
                        json.field("recordsPerSecond", point.rate)
                    }
                }
            }
        }
        json.field("offeredNanoseconds", offeredNanoseconds)
        json.field("queuedRecords", queuedCount)
        for (name, flow) in [("written", written), ("read", read)] {
            if let flow { json.object(name) { flow.write(to: &$0, isWhole: isWhole) } }
        }
        for (name, flow) in [("acknowledgement", written), ("endToEnd", read)] {
            guard let latency = flow?.latency, latency.count > 0 else { continue }
            json.object(name + "Microseconds") { json in
                json.field("count", latency.count)
                json.field("mean", latency.mean / 1000)
                for (name, percent) in Self.percents {
                    json.field(name, Double(latency.percentile(percent)) / 1000)
                }
            }
        }
        for (name, time) in [("client", Optional(client)), ("broker", broker)] {
            guard let time else { continue }
            json.object(name + "CPU") { json in
                json.field("userSeconds", time.user)
                json.field("systemSeconds", time.system)
                json.field("secondsPerGB", secondsPerGigabyte(time))
            }
        }
        if let compressionRatio { json.field("compressionRatio", compressionRatio) }
        if let backlog {
            json.object("backlog") { json in
                json.field("builtNanoseconds", backlog.builtNanoseconds)
                json.field("drainedNanoseconds", backlog.drainedNanoseconds)
            }
        }
        json.array("generatorLimits") { json in for reason in bottlenecks { json.value(reason) } }
        json.field("unreadRecords", unreadCount)
        json.field("rebalances", rebalanceCount)
        json.field("failures", failureCount)
        if let firstError { json.field("firstError", firstError) }
    }

    init(_ json: OrderedJSON) throws(LoadError) {
        self.init(
            rate: json["offeredRecordsPerSecond"]?.count,
            offeredNanoseconds: json["offeredNanoseconds"]?.nanoseconds ?? 0)
        ramp = (json["ramp"]?.array ?? []).map {
            Pace.Point(
                nanoseconds: $0["nanoseconds"]?.nanoseconds ?? 0, rate: $0["recordsPerSecond"]?.count ?? 0)
        }
        guard Pace.isInOrder(ramp) else { throw .input("the times of its ramp go back") }
        if let flow = json["written"] { written = try Flow(flow) }
        if let flow = json["read"] { read = try Flow(flow) }
        guard written != nil || read != nil else { throw .input("it has no measurement") }
        let time = { (json: OrderedJSON) in
            ProcessorTime(user: json["userSeconds"]?.double ?? 0, system: json["systemSeconds"]?.double ?? 0)
        }
        (client, broker) = (json["clientCPU"].map(time) ?? client, json["brokerCPU"].map(time))
        backlog = json["backlog"].map {
            Backlog(
                builtNanoseconds: $0["builtNanoseconds"]?.nanoseconds,
                drainedNanoseconds: $0["drainedNanoseconds"]?.nanoseconds)
        }
        queuedCount = json["queuedRecords"]?.count ?? 0
        (unreadCount, rebalanceCount) = (json["unreadRecords"]?.count ?? 0, json["rebalances"]?.count ?? 0)
        (failureCount, firstError) = (json["failures"]?.count ?? 0, json["firstError"]?.text)
        bottlenecks = json["generatorLimits"]?.texts ?? []
    }
}

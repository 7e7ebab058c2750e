internal import Base
public import KafkaProtocol

/// Readings of what clients have sent and received.
public typealias ClientSurvey = CounterSurvey<DescribeClientsResponse>

extension DescribeClientsResponse: CounterReading {
    public static var subject: String { "clients" }
    public static var lostByRestart: String { "the load of its clients before that" }
    public func rack(registered: String?) -> String? { registered }
}

/// What some connections have done in a period.
public struct ClientActivity: Sendable {
    public private(set) var clientIDs = NameSet()
    public private(set) var users = NameSet()
    public private(set) var addresses = NameSet()
    public private(set) var libraries = NameSet()
    public internal(set) var topics = NameSet()
    public private(set) var hasMoreTopics = false
    /// Those that are open at the end of the period.
    public private(set) var connectionCount: Int64 = 0
    /// The longest throttle time of any lane's entry, its share of the period, and the name of the quota.
    public private(set) var throttle: (milliseconds: Int64, share: Double, quota: String)?
    private var errorCounts: [Int16: Int64] = [:]
    /// By `ClientCounter`. Each broker has its own period, so rates cannot be derived from the sums.
    private var counts = [Int64](repeating: 0, count: ClientCounter.allCases.count)
    private var rates = [Double](repeating: 0, count: ClientCounter.allCases.count)

    init() {}

    /// - Parameter earlier: nil if the entry is younger than the period.
    init(
        _ latest: DescribeClientsResponse.Client, since earlier: DescribeClientsResponse.Client?,
        seconds: Double
    ) {
        self.init(
            connectionCount: latest.connections, latest.counters, since: earlier?.counters ?? [], seconds)
        (clientIDs, users, addresses) = ([latest.clientID], [latest.user], [latest.host])
        if !latest.library.isEmpty { libraries = [latest.library] }
        (topics, hasMoreTopics) = (NameSet(latest.topics), latest.hasMoreTopics)
        for error in latest.errors {
            let before = earlier?.errors.first { $0.code == error.code }?.count ?? 0
            if error.count > before { errorCounts[error.code] = error.count.subtractingSaturated(before) }
        }
        let paused = latest.throttledMilliseconds.subtractingSaturated(earlier?.throttledMilliseconds ?? 0)
        if paused > 0 { throttle = (paused, min(Double(paused) / 1000 / seconds, 1), latest.quota) }
    }

    init(connectionCount: Int32, _ latest: [Int64], since earlier: [Int64], _ seconds: Double) {
        self.connectionCount = Int64(max(connectionCount, 0))
        for (index, count) in zip(counts.indices, latest) {
            counts[index] = max(count.subtractingSaturated(index < earlier.count ? earlier[index] : 0), 0)
            rates[index] = Double(counts[index]) / seconds
        }
    }

    mutating func add(_ other: ClientActivity) {
        clientIDs.formUnion(other.clientIDs)
        users.formUnion(other.users)
        addresses.formUnion(other.addresses)
        libraries.formUnion(other.libraries)
        topics.formUnion(other.topics)
        hasMoreTopics = hasMoreTopics || other.hasMoreTopics
        connectionCount += other.connectionCount
        if other.throttle?.share ?? 0 > throttle?.share ?? 0 { throttle = other.throttle }
        errorCounts.merge(other.errorCounts) { $0.addingSaturated($1) }
        for index in counts.indices {
            counts[index] = counts[index].addingSaturated(other.counts[index])
            rates[index] += other.rates[index]
        }
    }

    // MARK: Figures

    /// The sum over the period.
    public func count(_ figure: ClientFigure) -> Int64 {
        figure.counters.reduce(0) { $0.addingSaturated(counts[$1.rawValue]) }
    }

    /// Per second.
    public func rate(_ figure: ClientFigure) -> Double {
        figure.counters.reduce(0) { $0 + rates[$1.rawValue] }
    }

    /// The mean of one figure for each of another; nil if there are none of those.
    public func mean(_ figure: ClientFigure, per other: ClientFigure) -> Double? {
        count(other) > 0 ? Double(count(figure)) / Double(count(other)) : nil
    }

    public var isEmpty: Bool { connectionCount == 0 && counts.allSatisfy { $0 == 0 } }

    /// The most used first, here and below.
    public var codecs: [String] {
        used([
            ("none", .plainBatches), ("gzip", .gzipBatches), ("snappy", .snappyBatches), ("lz4", .lz4Batches),
            ("zstd", .zstdBatches),
        ])
    }

    public var acks: [String] { used([("all", .acksAll), ("1", .acksLeader), ("0", .acksNone)]) }

    public var errors: [(name: String, count: Int64)] {
        errorCounts.sorted { ($1.value, $0.key) < ($0.value, $1.key) }.map {
            (ErrorCode($0.key).name, $0.value)
        }
    }

    private func used(_ choices: [(name: String, counter: ClientCounter)]) -> [String] {
        choices.filter { counts[$0.counter.rawValue] > 0 }
            .sorted { counts[$0.counter.rawValue] > counts[$1.counter.rawValue] }.map(\.name)
    }
}

/// A number in the listings of clients. The raw value is its name in JSON.
public enum ClientFigure: String, CaseIterable, Sendable {
    case openedConnections, closedConnections
    case requests, produceRequests, fetchRequests, commitRequests, metadataRequests
    case receivedBytes, sentBytes
    case batches, producedRecords, producedBytes, fetchedBytes
    case errors

    fileprivate var counters: [ClientCounter] {
        switch self {
        case .openedConnections: [.openedConnections]
        case .closedConnections: [.closedConnections]
        case .requests:
            [.produceRequests, .fetchRequests, .commitRequests, .metadataRequests, .otherRequests]
        case .produceRequests: [.produceRequests]
        case .fetchRequests: [.fetchRequests]
        case .commitRequests: [.commitRequests]
        case .metadataRequests: [.metadataRequests]
        case .receivedBytes: [.receivedBytes]
        case .sentBytes: [.sentBytes]
        case .batches: [.plainBatches, .gzipBatches, .snappyBatches, .lz4Batches, .zstdBatches]
        case .producedRecords: [.producedRecords]
        case .producedBytes: [.producedBytes]
        case .fetchedBytes: [.fetchedBytes]
        case .errors: [.errors]
        }
    }
}

extension CounterSurvey<DescribeClientsResponse> {
    /// The topics in the latest readings.
    public var topicNames: [String] {
        Array(NameSet(brokers.flatMap { $0.latest?.clients.flatMap(\.topics) ?? [] }))
    }

    /// What each entry of each broker has done, and the sum of the clients without one.
    func activities() -> (named: [ClientActivity], others: ClientActivity) {
        var (named, others) = ([ClientActivity](), ClientActivity())
        for broker in brokers {
            guard let latest = broker.latest else { continue }
            // A broker that has joined the survey late has nothing to compare with yet.
            let earlier = broker.earlier ?? (milliseconds > 0 && broker.state == .counted ? latest : nil)
            let seconds = broker.seconds(atLeastMilliseconds: milliseconds)
            var before = Dictionary((earlier?.clients ?? []).map { ($0.serial, $0) }) { first, _ in first }
            for client in latest.clients {
                let activity = ClientActivity(
                    client, since: before.removeValue(forKey: client.serial), seconds: seconds)
                if !activity.isEmpty { named.append(activity) }
            }
            // The broker has added the whole counts of removed entries to the others.
            var start = earlier?.otherCounters ?? []
            for removed in before.values {
                for (index, count) in zip(start.indices, removed.counters) {
                    start[index] = start[index].addingSaturated(count)
                }
            }
            others.add(
                ClientActivity(
                    connectionCount: latest.otherConnections, latest.otherCounters, since: start, seconds))
        }
        return (named, others)
    }
}

internal import Base
public import RecordFormat

/// A rate of traffic, averaged over a window in which recent seconds count most.
///
/// Brokers report a rate only when it changes, so it counts as constant between reports.
public struct SmoothedRate: Hashable, Sendable {
    /// In bytes per second, as last reported.
    public private(set) var current: Int64 = 0
    private var sum = 0.0
    /// The share of the average's time that is covered since the traffic began.
    private var weight = 0.0
    private var milliseconds: Int64 = 0

    /// The window is three half-lives long, which cover this share.
    private static let settledWeight = 0.875
    /// Below this average, traffic that has stopped is forgotten.
    private static let leastRate = 1024.0

    public init() {}

    /// The rate is this from now on.
    public mutating func note(_ rate: Int64, now: Int64, windowMilliseconds: Int64) {
        advance(to: now, windowMilliseconds)
        current = max(rate, 0)
    }

    /// - Parameter mustBeSettled: gives 0 for traffic that began less than a window ago.
    public func average(now: Int64, windowMilliseconds: Int64, mustBeSettled: Bool) -> Int64 {
        if current == 0, weight == 0 { return 0 }
        var rate = self
        rate.advance(to: now, windowMilliseconds)
        if mustBeSettled, rate.weight < Self.settledWeight { return 0 }
        return rate.weight > 0 ? Int64(min(rate.sum / rate.weight, 0x1p62)) : current
    }

    private mutating func advance(to now: Int64, _ window: Int64) {
        let halfLives = min(
            Double(max(now.subtractingSaturated(milliseconds), 0)) * 3 / Double(max(window, 1)), 64)
        // 2 to the power of -halfLives, within 0.3 %.
        let part = halfLives - halfLives.rounded(.down)
        let kept = Double(
            sign: .plus, exponent: -Int(halfLives), significand: 1 - part * (0.672 - 0.172 * part))
        sum = sum * kept + Double(current) * (1 - kept)
        weight = weight * kept + (1 - kept)
        milliseconds = now
        if current == 0, sum < Self.leastRate { (sum, weight) = (0, 0) }
    }
}

/// What brokers have reported about their replicas. Traffic belongs to the partition, so its history outlasts
/// a change of leader.
public struct LoadTable: Sendable {
    /// One broker's replica.
    public struct Replica: Hashable, Sendable {
        public var broker: Int32
        public var place: ReplicaPlace
        /// Between log directories.
        public var isMoving: Bool
        public var byteCount: Int64
        /// The part of it that is in tiered storage too.
        public var uploadedByteCount: Int64 = 0

        public init(broker: Int32, place: ReplicaPlace, isMoving: Bool, byteCount: Int64) {
            self.broker = broker
            self.place = place
            self.isMoving = isMoving
            self.byteCount = max(byteCount, 0)
        }
    }

    /// The reports about one partition.
    public struct Entry: Sendable {
        public private(set) var replicas: [Replica] = []
        public var bytesIn = SmoothedRate()
        public var bytesOut = SmoothedRate()

        public init() {}

        public subscript(broker: Int32) -> Replica? { replicas.first { $0.broker == broker } }

        /// Replaces what the replica's broker has reported before.
        public mutating func note(_ replica: Replica) {
            replicas.removeAll { $0.broker == replica.broker }
            replicas.append(replica)
        }

        /// Forgets the replicas that have left.
        public mutating func keep(brokers: [Int32]) { replicas.removeAll { !brokers.contains($0.broker) } }

        /// The leader's size, or else the largest; nil if no replica has been reported.
        public func byteCount(leader: Int32) -> Int64? {
            self[leader]?.byteCount ?? replicas.lazy.map(\.byteCount).max()
        }

        /// What a new replica has to copy: the size without what the leader has uploaded.
        public func copyByteCount(leader: Int32) -> Int64? {
            let uploaded = max(self[leader]?.uploadedByteCount ?? 0, 0)
            return byteCount(leader: leader).map { max($0 - uploaded, 0) }
        }
    }

    private var topics: [TopicID: [Entry]] = [:]

    public init() {}

    /// By partition number. Partitions at the end may be missing.
    public func entries(of topic: TopicID) -> [Entry] { topics[topic] ?? [] }

    /// Changing an entry makes room for those of all lower numbers, so check that the partition exists.
    public subscript(topic: TopicID, partition: Int32) -> Entry {
        get {
            guard let entries = topics[topic], entries.indices.contains(Int(partition)) else {
                return Entry()
            }
            return entries[Int(partition)]
        }
        set {
            let missing = Int(partition) + 1 - (topics[topic]?.count ?? 0)
            if missing > 0 { topics[topic, default: []] += repeatElement(Entry(), count: missing) }
            topics[topic, default: []][Int(partition)] = newValue
        }
    }

    public mutating func remove(_ topic: TopicID) { topics[topic] = nil }
}

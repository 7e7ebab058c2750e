public import Base

/// The clock of one node, as heartbeats and their responses carry it.
public struct ClockReading: Hashable, Sendable {
    public let node: Int32
    public let shown: Int64
    /// What the clock would show without a jump that the node still doubts.
    public let trusted: Int64

    public init(node: Int32, shown: Int64, trusted: Int64) {
        (self.node, self.shown, self.trusted) = (node, shown, trusted)
    }

    fileprivate func advanced(by milliseconds: Int64) -> ClockReading {
        ClockReading(
            node: node, shown: shown.addingSaturated(milliseconds),
            trusted: trusted.addingSaturated(milliseconds))
    }
}

/// What one node knows of the cluster's clocks. All times are milliseconds.
///
/// Each reading is kept as its distance from this node's monotonic clock. So it goes on while its node is
/// down, and a jump of this node's wall clock does not move it. A delayed message only makes it earlier.
/// See docs/decisions/0090-deletion.md.
public struct ClockTable: Sendable {
    /// `dmq.clock.wait.ms`.
    public var waitMilliseconds: Int64
    private let startTime: Int64
    private var now: Int64
    private var own: ClockReading
    private var jumpTime: Int64?
    /// By how much the own clock may be ahead of the trusted time.
    private var allowance = ClockTable.tolerance
    private var heard: [Int32: ClockReading] = [:]
    private var brokers: Set<Int32> = []
    private var controller: Int32?
    private var isServed = true
    /// Those of `heard` that count, the latest first, and the brokers that it lacks.
    private var peers: [ClockReading] = []
    private var unheard: [Int32] = []
    private var trustedRange: ClosedRange<Int64>?

    private static let tolerance = ClusterTime.toleranceMilliseconds
    /// A longer time between two runs is doubted like a jump. Maintenance takes less, and a hardware clock
    /// in the wrong time zone is mostly further off.
    private static let longStopMilliseconds: Int64 = 2 * 3_600_000

    public init(node: Int32, wall: Int64, monotonic: Int64, waitMilliseconds: Int64) {
        own = ClockReading(node: node, shown: wall, trusted: wall).advanced(by: -monotonic)
        (startTime, now, self.waitMilliseconds) = (monotonic, monotonic, waitMilliseconds)
    }

    // MARK: Events

    /// Takes the time that this node trusted in its last run. The next `observe` judges the difference.
    public mutating func resume(from lastRun: Int64) {
        own = ClockReading(node: own.node, shown: own.shown, trusted: lastRun.subtractingSaturated(now))
        allowance = Self.longStopMilliseconds
    }

    /// Takes this node's clocks. The other members refer to the moment of the last call.
    public mutating func observe(wall: Int64, monotonic: Int64) {
        now = monotonic
        let shown = wall.subtractingSaturated(monotonic)
        // A jump to the time of another node is a correction.
        let isDoubted =
            shown.subtractingSaturated(own.trusted) > allowance
            && shown.subtractingSaturated(trustedRange?.upperBound ?? .min) > Self.tolerance
            && now - (jumpTime ?? now) < waitMilliseconds
        jumpTime = isDoubted ? jumpTime ?? now : nil
        if !isDoubted { allowance = Self.tolerance }
        own = ClockReading(node: own.node, shown: shown, trusted: isDoubted ? own.trusted : shown)
    }

    /// Sets the brokers whose clocks count.
    public mutating func expect(_ ids: [Int32]) {
        brokers = Set(ids).subtracting([own.node])
        summarize()
    }

    /// The controller takes the `readings` of a broker. What that has heard of others may be old, and only
    /// fills gaps: a new controller has no other way to learn the clock of a node that is down.
    public mutating func noteHeartbeat(_ readings: [ClockReading], of broker: Int32) {
        for reading in readings
        where reading.node == broker || heard[reading.node] == nil && brokers.contains(reading.node) {
            heard[reading.node] = reading.advanced(by: -now)
        }
        (controller, isServed) = (nil, true)
        summarize()
    }

    /// A broker takes the `readings` of the controller. Kafka sends none, and then nothing would ever
    /// correct the known ones.
    public mutating func noteResponse(_ readings: [ClockReading]) {
        if readings.isEmpty { heard = [:] }
        for reading in readings { heard[reading.node] = reading.advanced(by: -now) }
        (controller, isServed) = (readings.first?.node, !readings.isEmpty)
        summarize()
    }

    private mutating func summarize() {
        heard[own.node] = nil
        peers = heard.values.filter { brokers.contains($0.node) || $0.node == controller }
            .sorted { ($0.shown, $0.node) > ($1.shown, $1.node) }
        // A node that is down cannot end its doubt, so this one does when it trusts that time itself.
        peers = peers.map {
            $0.shown.subtractingSaturated(own.trusted) > Self.tolerance
                ? $0 : ClockReading(node: $0.node, shown: $0.shown, trusted: $0.shown)
        }
        unheard = isServed ? brokers.filter { heard[$0] == nil }.sorted() : []
        let trusted = peers.map(\.trusted).sorted()
        trustedRange = trusted.isEmpty ? nil : trusted[0]...trusted[trusted.count - 1]
    }

    // MARK: Results

    /// All known clocks, this node's first.
    public var readings: [ClockReading] { ([own] + peers).map { $0.advanced(by: now) } }

    /// The brokers whose clocks are unknown, until the wait for them ends.
    public var awaited: [Int32] { now - startTime < waitMilliseconds ? unheard : [] }

    /// A summary that gives `time` until the next event; nil while a clock is doubted, awaited or far ahead.
    public var steadyClocks: SteadyClocks? {
        let lead = (peers.first?.shown ?? own.shown).subtractingSaturated(own.shown)
        guard own.trusted == own.shown, allowance == Self.tolerance, awaited.isEmpty,
            lead <= Self.tolerance - SteadyClocks.driftMilliseconds
        else { return nil }
        return SteadyClocks(own: own.shown, earliestPeer: trustedRange?.lowerBound ?? .max)
    }

    /// Takes constant time, because coordinators ask for each request.
    public var time: ClusterTime {
        func ownTime(unlessBehind index: Int) -> Int64 {
            let isBehind =
                index < peers.count && peers[index].shown.subtractingSaturated(own.shown) > Self.tolerance
            return now.addingSaturated(isBehind ? peers[index].shown : own.shown)
        }
        var time = ClusterTime(now.addingSaturated(min(own.trusted, trustedRange?.lowerBound ?? .max)))
        time.latest = ownTime(unlessBehind: 0)
        time.forRecords = ownTime(unlessBehind: (peers.count + 1) / 2)
        time.isComplete = awaited.isEmpty
        return time
    }
}

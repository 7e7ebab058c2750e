internal import Base
public import KafkaProtocol

/// A broker's response with counters that only grow while it runs.
public protocol CounterReading: ResponseMessage, Sendable {
    /// What is counted, for messages.
    static var subject: String { get }
    static var lostByRestart: String { get }
    var errorCode: ErrorCode { get }
    var errorMessage: String? { get }
    var startTimeMilliseconds: Int64 { get }
    var elapsedMilliseconds: Int64 { get }
    /// The broker's rack after this reading.
    func rack(registered: String?) -> String?
}

/// Collects one or two readings of each broker's counters. It does no I/O: the command and REST ask for it.
public struct CounterSurvey<Reading: CounterReading>: Sendable {
    /// Whether the figures include a broker.
    public enum State: String, CaseIterable, Sendable {
        case counted, restarted, offline, silent, unsupported
    }

    /// A registered broker and its readings.
    public struct Broker: Sendable {
        public let id: Int32
        public fileprivate(set) var rack: String?
        public fileprivate(set) var state: State
        fileprivate var reason: String?
        fileprivate(set) var earlier: Reading?
        fileprivate(set) var latest: Reading?

        public init(id: Int32, rack: String?, isFenced: Bool) {
            self.id = id
            self.rack = rack
            state = isFenced ? .offline : .counted
        }

        /// The time between the readings, or since the start.
        func seconds(atLeastMilliseconds interval: Int64) -> Double {
            let span = latest?.elapsedMilliseconds.subtractingSaturated(earlier?.elapsedMilliseconds ?? 0)
            // A broker that has restarted has run for only a part of the interval.
            return Double(max(span ?? 0, interval, 1)) / 1000
        }

        /// What the figures lack; nil if nothing.
        public var detail: String? {
            let cause = reason.map { ": \($0)" } ?? ""
            return switch state {
            case .counted: nil
            case .restarted: "broker \(id) has restarted, and \(Reading.lostByRestart) is missing"
            case .offline: "broker \(id) is offline, and is not counted"
            case .silent: "broker \(id) has not reported its \(Reading.subject)\(cause)"
            case .unsupported:
                "broker \(id) does not count its \(Reading.subject): it runs Kafka"
            }
        }
    }

    public static var defaultMilliseconds: Int64 { 3_000 }

    /// The time between the two readings; 0 for a single one, which has all since each broker's start.
    public let milliseconds: Int64
    public private(set) var brokers: [Broker]

    public init(_ brokers: [Broker], milliseconds: Int64) {
        self.brokers = brokers.sorted { $0.id < $1.id }
        self.milliseconds = milliseconds
    }

    /// A survey whose first readings are the last ones of this, and that asks all these brokers again.
    public func continued(with brokers: [Broker]) -> Self {
        var next = Self(brokers, milliseconds: milliseconds)
        for index in next.brokers.indices where next.brokers[index].state == .counted {
            next.brokers[index].latest = self.brokers.first { $0.id == next.brokers[index].id }?.latest
        }
        return next
    }

    /// The brokers to ask. Without a first reading, a second one would say nothing.
    public var countedIDs: [Int32] { brokers.filter { $0.state == .counted }.map(\.id) }

    public var isComplete: Bool { brokers.allSatisfy { $0.state == .counted } }

    /// Takes the next reading of a broker.
    public mutating func add(_ reading: Reading, of id: Int32) {
        guard reading.errorCode == .none else {
            return exclude(id, .silent, reason: reading.errorMessage ?? "\(reading.errorCode)")
        }
        guard let index = brokers.firstIndex(where: { $0.id == id }) else { return }
        if let earlier = brokers[index].latest {
            let isSameRun =
                earlier.startTimeMilliseconds == reading.startTimeMilliseconds
                && earlier.elapsedMilliseconds <= reading.elapsedMilliseconds
            if isSameRun { brokers[index].earlier = earlier } else { brokers[index].state = .restarted }
        }
        brokers[index].latest = reading
        brokers[index].rack = reading.rack(registered: brokers[index].rack)
    }

    /// Leaves out a broker that has given no reading.
    public mutating func exclude(_ id: Int32, _ state: State, reason: String? = nil) {
        guard let index = brokers.firstIndex(where: { $0.id == id }) else { return }
        brokers[index].state = state
        brokers[index].reason = reason
        brokers[index].latest = nil
    }
}

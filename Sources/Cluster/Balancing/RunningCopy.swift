internal import Base

/// A reassignment that the balancer has begun, and whether it should be given up.
public struct RunningCopy: Hashable, Sendable {
    /// What the controller knows about a broker that receives a copy.
    public enum Receiver: Sendable {
        case reporting
        /// It serves, but runs a release that does not report its progress.
        case silent
        case absent
        /// Lost, unregistered or drained.
        case gone
    }

    public var reason: MoveReason
    /// The brokers that lose their replicas, and those that get new ones.
    public var sources: [Int32]
    public var targets: [Int32]
    /// The targets that are not in sync yet.
    public var receivers: [Int32]
    public var leader: Int32?
    /// The size of the partition; nil if no broker has reported it.
    public var byteCount: Int64?
    /// What the receivers have, together.
    public private(set) var copiedByteCount: Int64 = 0
    /// When that last changed.
    private var progressMilliseconds: Int64

    /// A partition that lacks a replica waits this much less for a receiver that is absent.
    private static let restoringDivisor: Int64 = 5

    public init(reason: MoveReason, sources: [Int32], targets: [Int32], leader: Int32?, now: Int64) {
        self.reason = reason
        self.sources = sources
        self.targets = targets
        receivers = targets
        self.leader = leader
        progressMilliseconds = now
    }

    public var remainingByteCount: Int64 {
        max((byteCount ?? 0).multipliedSaturated(by: Int64(receivers.count)) - copiedByteCount, 0)
    }

    /// Takes over what the receivers have. Time without a leader is not held against them.
    public mutating func noteProgress(copiedByteCount: Int64, now: Int64) {
        if copiedByteCount != self.copiedByteCount || leader == nil { progressMilliseconds = now }
        self.copiedByteCount = copiedByteCount
    }

    /// The receiver because of which the copy will not end; nil if it goes on. A copy that has put a replica
    /// in sync always goes on: the planner replaces whatever else it waits for.
    public func failedReceiver(now: Int64, stallMilliseconds: Int64, _ state: (Int32) -> Receiver) -> Int32? {
        guard leader != nil, receivers == targets else { return nil }
        let idle = now.subtractingSaturated(progressMilliseconds)
        return receivers.first { broker in
            switch state(broker) {
            case .gone: true
            case .silent: false
            case .reporting: idle >= stallMilliseconds
            case .absent: idle >= stallMilliseconds / (reason == .lostBroker ? Self.restoringDivisor : 1)
            }
        }
    }
}

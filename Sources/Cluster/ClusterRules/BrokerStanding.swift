internal import Base
public import RecordFormat

/// How fit a replica is to lead and to be in sync. Greater is worse.
public enum ReplicaCondition: Comparable, Sendable {
    case healthy, onProbation, resting, slow, full, hanging, unreachable

    /// The replicas that stay in sync. A demoted replica leaves only if `minimum` others are in a better
    /// condition: otherwise writes would stop, or be as slow as before.
    /// - Parameter minimum: `min.insync.replicas` as it is set. A partition that grows from one replica needs
    ///   fewer for writes, but a mere suspicion must not leave it with a single copy.
    public static func keptInSync(
        _ replicas: [Int32], minimum: Int, _ condition: (Int32) -> ReplicaCondition
    ) -> [Int32] {
        guard replicas.count > minimum, replicas.contains(where: { condition($0) > .onProbation }) else {
            return replicas
        }
        let worstKept = max(replicas.map(condition).sorted()[max(minimum, 1) - 1], .onProbation)
        return replicas.filter { condition($0) <= worstKept }
    }
}

/// The demotions of a broker and its record of faults, as the metadata store them.
public struct BrokerStanding: Hashable, Sendable {
    /// The way back from a fault. The raw values are stored.
    ///
    /// | phase | the fault | leads | is in sync |
    /// | --- | --- | --- | --- |
    /// | faulty | lasts | if no other replica is better | if `min.insync.replicas` needs it |
    /// | resting | has ended | the same | the same |
    /// | onProbation | ended a while ago | the same | yes |
    public enum Phase: Int8, CaseIterable, Sendable { case faulty, resting, onProbation }

    /// One demotion with its phase.
    public struct Entry: Hashable, Sendable {
        public var demotion: Demotion
        public var phase: Phase

        public init(_ demotion: Demotion, _ phase: Phase = .faulty) {
            self.demotion = demotion
            self.phase = phase
        }

        /// Nil if the whole broker is affected.
        public var directory: DirectoryID? {
            if case .disk(let directory, _) = demotion { directory } else { nil }
        }

        var condition: ReplicaCondition {
            switch (phase, demotion) {
            case (.onProbation, _): .onProbation
            case (.resting, _): .resting
            case (.faulty, .unreachable): .unreachable
            case (.faulty, .disk(_, .slow)): .slow
            case (.faulty, .disk(_, .full)): .full
            case (.faulty, .disk(_, .hanging)): .hanging
            }
        }
    }

    /// At most one for the broker as a whole, and one for each log directory.
    public var entries: [Entry] = []
    /// The number of faults that have followed each other within `memoryMilliseconds`.
    public var faultCount: Int32 = 0
    /// When a fault last began or ended.
    public var lastFault = Timestamp(0)
    /// The offset in the metadata log of the record that began the latest fault.
    public var faultOffset = Offset.zero

    /// After an hour without a fault, the next one counts as the first.
    private static let memoryMilliseconds: Int64 = 3_600_000
    /// Probation doubles with each fault, this many times at most: 8 minutes by default.
    private static let maximumDoublings: Int32 = 4

    public init() {}

    /// Whether a fault lasts.
    public var isFaulty: Bool { entries.contains { $0.phase == .faulty } }

    public var hasStallingDisk: Bool {
        entries.contains { $0.condition == .slow || $0.condition == .hanging }
    }

    /// Whether the last fault is so recent that another would count as repeated.
    public func remembersFault(now: Timestamp) -> Bool {
        faultCount > 0 && now.rawValue.subtractingSaturated(lastFault.rawValue) < Self.memoryMilliseconds
    }

    /// For how long the broker must be well before it leads again.
    public func probation(first: Duration) -> Duration {
        first * (1 << Int(min(max(faultCount, 1) - 1, Self.maximumDoublings)))
    }

    /// The condition of a replica that lies in one of `directories`: the best of them, because a replica must
    /// not suffer for a directory that it may not be in. Without any, every demotion applies.
    public func condition(in directories: [DirectoryID]) -> ReplicaCondition {
        func worst(_ applies: (Entry) -> Bool) -> ReplicaCondition {
            entries.filter(applies).map(\.condition).max() ?? .healthy
        }
        let conditions = directories.map { directory in worst { ($0.directory ?? directory) == directory } }
        return conditions.min() ?? worst { _ in true }
    }

    /// The standing with other demotions.
    /// - Parameter offset: of the metadata record that stores it.
    public func replacing(_ new: [Entry], now: Timestamp, offset: Offset) -> BrokerStanding {
        var next = self
        next.entries = new
        if next.isFaulty, !isFaulty {
            next.faultCount = remembersFault(now: now) ? faultCount.addingSaturated(1) : 1
        }
        if next.isFaulty || isFaulty { next.lastFault = now }
        if new.contains(where: { $0.phase == .faulty && !entries.contains($0) }) { next.faultOffset = offset }
        return next
    }
}

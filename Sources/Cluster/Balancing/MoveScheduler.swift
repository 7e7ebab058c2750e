internal import Base
public import RecordFormat

/// Decides which moves of a plan begin now: the most urgent ones for which their brokers have room.
public struct MoveScheduler: Sendable {
    /// A move of a plan, with what the planner knew about its partition.
    public struct Entry: Hashable, Sendable {
        public let move: Move
        /// The partition's replicas before the move.
        public let before: [Int32]
        /// The broker that sends the copies.
        public let leader: Int32?
        /// The partition's size; nil if no broker has reported it.
        public let byteCount: Int64?

        public init(_ move: Move, before: [Int32], leader: Int32?, byteCount: Int64?) {
            self.move = move
            self.before = before
            self.leader = leader
            self.byteCount = byteCount
        }

        /// The brokers that get a replica.
        public var receivers: [Int32] { move.replicas.filter { !before.contains($0) } }
    }

    /// What the brokers are busy with.
    public struct Slots: Sendable {
        private let capacity: Int
        private var sending: [Int32: Int] = [:]
        private var receiving: [Int32: Int] = [:]
        private var inside: [Int32: Int] = [:]
        private var electionCount = 0

        /// A small copy takes little more than its round trips, so more of those may run.
        private static let smallByteCount: Int64 = 16 << 20
        private static let largeWeight = 4
        /// Of one round, so that clients do not lose all their leaders at once.
        static let electionLimit = 100
        /// Moves between the lanes or directories of one broker.
        static let insideLimit = 8

        public init(copiesPerBroker: Int) { capacity = copiesPerBroker * Self.largeWeight }

        private static func weight(_ byteCount: Int64?) -> Int {
            byteCount ?? .max < smallByteCount ? 1 : largeWeight
        }

        /// Counts a copy that is running.
        public mutating func addCopy(from leader: Int32?, to receivers: [Int32], byteCount: Int64?) {
            let weight = Self.weight(byteCount)
            if let leader { sending[leader, default: 0] += weight * receivers.count }
            for broker in receivers { receiving[broker, default: 0] += weight }
        }

        /// Counts a move between lanes or directories that is running.
        public mutating func addMove(inside broker: Int32) { inside[broker, default: 0] += 1 }

        /// A large copy needs room for a small one only: otherwise small copies that are less urgent would
        /// take each slot as it becomes free.
        fileprivate func haveRoom(for entry: Entry) -> Bool {
            switch entry.move.action {
            case .leader: return electionCount < Self.electionLimit
            case .lane(let broker, _, _), .directory(let broker, _, _):
                return inside[broker, default: 0] < Self.insideLimit
            case .copy:
                if let leader = entry.leader, sending[leader, default: 0] >= capacity { return false }
                return entry.move.replicas.allSatisfy {
                    entry.before.contains($0) || receiving[$0, default: 0] < capacity
                }
            }
        }

        fileprivate mutating func add(_ entry: Entry) {
            switch entry.move.action {
            case .leader: electionCount += 1
            case .lane(let broker, _, _), .directory(let broker, _, _): addMove(inside: broker)
            case .copy: addCopy(from: entry.leader, to: entry.receivers, byteCount: entry.byteCount)
            }
        }
    }

    private struct Hold {
        var endMilliseconds: Int64
        var pauseMilliseconds: Int64
    }

    /// The moves of the plan that have not begun, the most urgent first.
    public private(set) var waiting: ArraySlice<Entry> = []
    /// Partitions whose moves have failed.
    private var holds: [TopicPartition: Hold] = [:]

    /// The moves that one round looks at, so that it is short however long the plan is.
    static let lookAheadCount = 2048
    /// The pause after a failure doubles up to this.
    static let longestPauseMilliseconds: Int64 = 600_000

    public init() {}

    /// Replaces the moves that wait by those of a newer plan.
    public mutating func adopt(_ entries: [Entry], now: Int64) {
        waiting = entries[...]
        holds = holds.filter { now < $0.value.endMilliseconds.addingSaturated(Self.longestPauseMilliseconds) }
    }

    /// Removes and returns the moves that begin now. Moves of partitions that are held are dropped: a later
    /// plan has them again.
    ///
    /// - Parameter isCurrent: false drops a move too.
    public mutating func takeRound(_ slots: Slots, now: Int64, isCurrent: (Entry) -> Bool) -> [Entry] {
        var slots = slots
        var (begun, kept): ([Entry], [Entry]) = ([], [])
        let end = waiting.startIndex + min(waiting.count, Self.lookAheadCount)
        for entry in waiting[..<end] where !isHeld(entry.move.partition, now: now) {
            if !slots.haveRoom(for: entry) {
                kept.append(entry)
            } else if isCurrent(entry) {
                slots.add(entry)
                begun.append(entry)
            }
        }
        for (position, entry) in zip((end - kept.count)..., kept) { waiting[position] = entry }
        waiting = waiting[(end - kept.count)...]
        return begun
    }

    /// Whether a partition still waits after a failed move.
    public func isHeld(_ partition: TopicPartition, now: Int64) -> Bool {
        !holds.isEmpty && now < holds[partition]?.endMilliseconds ?? .min
    }

    /// Keeps a partition from moving for this time, or for twice as long as after its last failure.
    public mutating func hold(_ partition: TopicPartition, milliseconds: Int64, now: Int64) {
        let doubled = (holds[partition]?.pauseMilliseconds ?? 0).multipliedSaturated(by: 2)
        let pause = min(max(milliseconds, doubled), Self.longestPauseMilliseconds)
        holds[partition] = Hold(endMilliseconds: now.addingSaturated(pause), pauseMilliseconds: pause)
    }

    /// An operator has asked for moves, so earlier failures delay nothing.
    public mutating func releaseHolds() { holds = [:] }
}

internal import RecordFormat
internal import Transport

/// The partitions that are on their way to a lane, and the work that waits for them in its order.
struct IncomingPartitions {
    /// What work does with a partition. If the partition takes too long, because its disk hangs, the work
    /// goes on without it and gets NOT_LEADER_OR_FOLLOWER.
    enum Use: CaseIterable {
        case read, write

        /// A fetch that waits also delays its other partitions. A refused write costs its producer more.
        var holdMilliseconds: Int64 { self == .read ? 250 : 5_000 }
    }

    private struct Entry {
        let partition: TopicPartition
        let timers: [TimerID]
        var heldUses = Use.allCases
        /// Bounded by the requests in flight.
        var held: [(use: Use, work: () -> Void)] = []
    }

    private var entries: [Entry] = []

    var isEmpty: Bool { entries.isEmpty }

    func contains(_ partition: TopicPartition) -> Bool { index(of: partition) != nil }

    /// - Parameter timers: those that end the holding.
    mutating func expect(_ partition: TopicPartition, timers: [TimerID]) {
        entries.append(Entry(partition: partition, timers: timers))
    }

    /// Whether such work has to wait.
    func holds(_ use: Use, of partition: TopicPartition) -> Bool {
        index(of: partition).map { entries[$0].heldUses.contains(use) } ?? false
    }

    /// Only if `holds` has said so.
    mutating func hold(_ use: Use, of partition: TopicPartition, _ work: @escaping () -> Void) {
        if let index = index(of: partition) { entries[index].held.append((use, work)) }
    }

    /// Such work does not wait any more.
    /// - Returns: the work that has waited.
    mutating func stopHolding(_ use: Use, of partition: TopicPartition) -> [() -> Void] {
        guard let index = index(of: partition) else { return [] }
        let held = entries[index].held
        entries[index].heldUses.removeAll { $0 == use }
        entries[index].held = held.filter { $0.use != use }
        return held.filter { $0.use == use }.map(\.work)
    }

    /// The partition has arrived.
    mutating func remove(_ partition: TopicPartition) -> (held: [() -> Void], timers: [TimerID]) {
        guard let index = index(of: partition) else { return ([], []) }
        let entry = entries.remove(at: index)
        return (entry.held.map(\.work), entry.timers)
    }

    private func index(of partition: TopicPartition) -> Int? {
        entries.firstIndex { $0.partition == partition }
    }
}

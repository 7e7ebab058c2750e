import Synchronization

/// Limits the records that all producers of a machine hold together. Each has a buffer of its own, and
/// thousands of full buffers would exceed any machine's memory.
final class RecordBudget: Sendable {
    /// What a record takes beside its key and value: its framing, and the closure that times it.
    private static let overheadByteCount = 100.0

    private let freeCount: Atomic<Int>
    /// Threads take so many records at once, so that they rarely meet here.
    private let portionCount: Int

    init(byteCount: Int, recordByteCount: Double) {
        let count = max(1, Int(Double(byteCount) / (recordByteCount + Self.overheadByteCount)))
        freeCount = Atomic(count)
        portionCount = min(max(1, count / 4_096), 256)
    }

    /// - Returns: how many records the caller may queue; 0 while the budget is used up.
    func take() -> Int {
        if freeCount.subtract(portionCount, ordering: .relaxed).newValue >= 0 { return portionCount }
        giveBack(portionCount)
        return 0
    }

    /// For records that are acknowledged, have failed, or were not queued.
    func giveBack(_ count: Int) { freeCount.add(count, ordering: .relaxed) }
}

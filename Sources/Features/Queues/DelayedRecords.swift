internal import Base

/// Records that wait for a time. Each run of them takes 32 bytes.
struct DelayedRecords {
    private struct Entry {
        let offset: Int64
        /// A run is at most one record batch, or all records that may be locked.
        let length: UInt32
        let deliveryCount: Int16

        var offsets: Range<Int64> { offset..<offset + Int64(length) }
    }

    /// One heap of millions would stall its lane whenever it doubles, and would never shrink.
    private static let heapLimit = 65_000
    private var heaps: [(entries: DeadlineQueue<Entry>, lowestOffset: Int64)] = []
    private(set) var earliestTime = Int64.max
    private(set) var runCount = 0
    /// The latest time among the runs. After `removeAll` it may be that of a removed run.
    private(set) var latestTime = Int64.min

    mutating func add(_ offsets: Range<Int64>, deliveryCount: Int16, at time: Int64) {
        let index = heaps.lastIndex { $0.entries.count < Self.heapLimit } ?? heaps.count
        if index == heaps.count { heaps.append((DeadlineQueue(), .max)) }
        let entry = Entry(
            offset: offsets.lowerBound, length: UInt32(offsets.count), deliveryCount: deliveryCount)
        heaps[index].entries.add(entry, at: time)
        heaps[index].lowestOffset = min(heaps[index].lowestOffset, entry.offset)
        earliestTime = min(earliestTime, time)
        latestTime = max(latestTime, time)
        runCount += 1
    }

    /// Removes at most `limit` runs whose time has come.
    mutating func takeDue(_ now: Int64, limit: Int) -> [(offsets: Range<Int64>, deliveryCount: Int16)] {
        if now < earliestTime { return [] }
        var due: [(offsets: Range<Int64>, deliveryCount: Int16)] = []
        for index in heaps.indices {
            while due.count < limit, let entry = heaps[index].entries.takeDue(now)?.element {
                due.append((entry.offsets, entry.deliveryCount))
            }
        }
        recount()
        return due
    }

    /// Drops the records that the log has deleted. Their time may be years away.
    mutating func removeAll(before offset: Int64) {
        let affected = heaps.filter { $0.lowestOffset < offset }
        heaps.removeAll { $0.lowestOffset < offset }
        for var heap in affected {
            while let (entry, time) = heap.entries.takeDue(.max) {
                let kept = entry.offsets.clamped(to: offset..<Int64.max)
                if !kept.isEmpty { add(kept, deliveryCount: entry.deliveryCount, at: time) }
            }
        }
        recount()
    }

    private mutating func recount() {
        heaps.removeAll { $0.entries.first == nil }
        earliestTime = heaps.compactMap(\.entries.first).min() ?? .max
        if heaps.isEmpty { latestTime = .min }
        runCount = heaps.reduce(0) { $0 + $1.entries.count }
    }
}

internal import Base

/// Records that wait for a time of the wall clock. Each run of them takes 32 bytes.
struct DelayedRecords {
    private struct Entry {
        let offset: Int64
        /// A run is at most one record batch, or all records that may be locked.
        let length: UInt32
        let deliveryCount: Int16
    }

    /// One heap of millions would stall its lane whenever it doubles, and would never shrink.
    private static let heapLimit = 65_000
    private var heaps: [DeadlineQueue<Entry>] = []
    private(set) var earliestTime = Int64.max
    private(set) var runCount = 0

    mutating func add(_ offsets: Range<Int64>, deliveryCount: Int16, at time: Int64) {
        let index = heaps.lastIndex { $0.count < Self.heapLimit } ?? heaps.count
        if index == heaps.count { heaps.append(DeadlineQueue()) }
        let entry = Entry(
            offset: offsets.lowerBound, length: UInt32(offsets.count), deliveryCount: deliveryCount)
        heaps[index].add(entry, at: time)
        earliestTime = min(earliestTime, time)
        runCount += 1
    }

    /// Removes at most `limit` runs whose time has come.
    mutating func takeDue(_ now: Int64, limit: Int) -> [(offsets: Range<Int64>, deliveryCount: Int16)] {
        if now < earliestTime { return [] }
        var due: [(offsets: Range<Int64>, deliveryCount: Int16)] = []
        for index in heaps.indices {
            while due.count < limit, let entry = heaps[index].takeDue(now)?.element {
                due.append((entry.offset..<entry.offset + Int64(entry.length), entry.deliveryCount))
            }
        }
        heaps.removeAll { $0.first == nil }
        earliestTime = heaps.compactMap(\.first).min() ?? .max
        runCount -= due.count
        return due
    }
}

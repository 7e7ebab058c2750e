/// Maps offsets to values, and stores neighbouring offsets with equal values as one run. So the cost of a
/// queue depends on how scattered its records are, and not on their number.
///
/// The runs are sorted and kept in chunks: a change moves at most one chunk, also among millions of runs.
public struct RunMap<Value: Equatable & Sendable>: Sendable {
    /// Consecutive offsets with the same value.
    public struct Run: Equatable, Sendable {
        public var offsets: Range<Int64>
        public let value: Value
    }

    private typealias Place = (chunk: Int, index: Int)

    private static var chunkLimit: Int { 126 }
    /// None is empty.
    private var chunks: [[Run]] = []
    public private(set) var offsetCount = 0
    public private(set) var runCount = 0

    var isEmpty: Bool { chunks.isEmpty }
    var first: Run? { chunks.first?.first }
    public var all: [Run] { Array(chunks.joined()) }

    // MARK: Look-ups

    /// The first run with an offset at or after `offset`, without its part before that.
    func first(from offset: Int64) -> Run? {
        guard let place = place(from: offset) else { return nil }
        var run = chunks[place.chunk][place.index]
        run.offsets = max(offset, run.offsets.lowerBound)..<run.offsets.upperBound
        return run
    }

    /// The parts of runs that lie in `offsets`.
    public func runs(in offsets: Range<Int64>, limit: Int = .max) -> [Run] {
        guard !offsets.isEmpty, var place = place(from: offsets.lowerBound) else { return [] }
        var found: [Run] = []
        while place.chunk < chunks.count, found.count < limit {
            let run = chunks[place.chunk][place.index]
            if run.offsets.lowerBound >= offsets.upperBound { break }
            found.append(Run(offsets: run.offsets.clamped(to: offsets), value: run.value))
            place.index += 1
            if place.index == chunks[place.chunk].count { place = (place.chunk + 1, 0) }
        }
        return found
    }

    /// The longest beginning of `offsets` that has one value, or none.
    func prefix(of offsets: Range<Int64>) -> (offsets: Range<Int64>, value: Value?) {
        guard let run = first(from: offsets.lowerBound) else { return (offsets, nil) }
        if run.offsets.lowerBound == offsets.lowerBound {
            return (run.offsets.clamped(to: offsets), run.value)
        }
        return (offsets.lowerBound..<min(run.offsets.lowerBound, offsets.upperBound), nil)
    }

    /// The parts of `offsets` without a value.
    func gaps(in offsets: Range<Int64>) -> [Range<Int64>] {
        var gaps: [Range<Int64>] = []
        var rest = offsets
        while !rest.isEmpty {
            let part = prefix(of: rest)
            if part.value == nil { gaps.append(part.offsets) }
            rest = part.offsets.upperBound..<rest.upperBound
        }
        return gaps
    }

    private func place(from offset: Int64) -> Place? {
        let chunk = Self.search(chunks.count) { chunks[$0][chunks[$0].count - 1].offsets.upperBound > offset }
        if chunk == chunks.count { return nil }
        let runs = chunks[chunk]
        return (chunk, Self.search(runs.count) { runs[$0].offsets.upperBound > offset })
    }

    /// The first index for which `holds` is true, or `count`.
    private static func search(_ count: Int, _ holds: (Int) -> Bool) -> Int {
        var (low, high) = (0, count)
        while low < high {
            let middle = (low + high) / 2
            if holds(middle) { high = middle } else { low = middle + 1 }
        }
        return low
    }

    // MARK: Changes

    /// - Parameter offsets: not negative.
    mutating func set(_ offsets: Range<Int64>, to value: Value) {
        if offsets.isEmpty { return }
        var joined = offsets
        let after = first(from: offsets.upperBound)
        if let after, after.offsets.lowerBound == offsets.upperBound, after.value == value {
            joined = offsets.lowerBound..<after.offsets.upperBound
        }
        remove(joined)
        offsetCount += joined.count
        if let place = place(from: joined.lowerBound - 1) {
            let before = chunks[place.chunk][place.index]
            if before.offsets.upperBound == joined.lowerBound, before.value == value {
                chunks[place.chunk][place.index].offsets = before.offsets.lowerBound..<joined.upperBound
                return
            }
        }
        insert(Run(offsets: joined, value: value))
    }

    mutating func remove(_ offsets: Range<Int64>) {
        while !offsets.isEmpty, let place = place(from: offsets.lowerBound) {
            let run = chunks[place.chunk][place.index]
            let cut = offsets.clamped(to: run.offsets)
            if cut.isEmpty { return }
            offsetCount -= cut.count
            let before = run.offsets.lowerBound..<cut.lowerBound
            let after = cut.upperBound..<run.offsets.upperBound
            if before.isEmpty && after.isEmpty {
                delete(at: place)
            } else {
                chunks[place.chunk][place.index].offsets = before.isEmpty ? after : before
                if !before.isEmpty && !after.isEmpty { insert(Run(offsets: after, value: run.value)) }
            }
        }
    }

    private mutating func insert(_ run: Run) {
        runCount += 1
        guard let place = place(from: run.offsets.lowerBound) else {
            let hasRoom = (chunks.last?.count ?? .max) < Self.chunkLimit
            return hasRoom ? chunks[chunks.count - 1].append(run) : chunks.append([run])
        }
        chunks[place.chunk].insert(run, at: place.index)
        if chunks[place.chunk].count <= Self.chunkLimit { return }
        let (full, half) = (chunks[place.chunk], Self.chunkLimit / 2)
        chunks.replaceSubrange(place.chunk...place.chunk, with: [Array(full[..<half]), Array(full[half...])])
    }

    private mutating func delete(at place: Place) {
        runCount -= 1
        chunks[place.chunk].remove(at: place.index)
        if chunks[place.chunk].isEmpty { chunks.remove(at: place.chunk) }
    }
}

/// The value of a `RunMap` that is only a set of offsets. It takes no memory.
struct Included: Equatable, Sendable {}

typealias OffsetSet = RunMap<Included>

extension RunMap where Value == Included {
    mutating func insert(_ offsets: Range<Int64>) { set(offsets, to: Included()) }
}

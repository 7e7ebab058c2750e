internal import Base

/// Evens out one load by moving items between bins: the largest first, each to the lightest possible bin.
///
/// It begins for bins outside the gauge's band, and goes on to half of the band, so that a little noise does
/// not start it again. Each move leaves its target clearly lighter than its source was: to take it back, the
/// load must really change.
struct Leveller {
    struct Item {
        let partition: Int
        let replica: Int
        let weight: Double
    }

    private var gauge: Gauge
    /// By bin.
    private var items: [ContiguousArray<Item>]
    private let isHigh: [Bool]
    private let isLow: [Bool]
    /// The members of the gauge, the lightest first.
    private var ascending: [Int]

    /// Items that weigh less than this share of their bin's average item are not worth a move.
    private static let leastShare = 0.125
    /// An item that takes a bin across the mean may close this share of the gap at most.
    private static let largestShare = 0.75

    /// - Parameter items: by bin, those that may move.
    init(_ gauge: Gauge, items: [[Item]]) {
        self.gauge = gauge
        self.items = items.enumerated().map { bin, items in
            let least = gauge[bin] / Double(max(items.count, 1)) * Self.leastShare
            // Sorted in place: the shared sort of arrays takes several times as long.
            var worthy = ContiguousArray(items.lazy.filter { $0.weight > 0 && $0.weight >= least })
            worthy.sort { $0.weight > $1.weight }
            return worthy
        }
        isHigh = gauge.values.indices.map(gauge.isAboveBand)
        isLow = gauge.values.indices.map(gauge.isBelowBand)
        ascending = gauge.members.sorted { gauge[$0] < gauge[$1] }
    }

    /// - Parameter move: plans the move of an item from a bin to another; false if that is not possible.
    mutating func run(_ move: (Item, _ source: Int, _ target: Int) -> Bool) {
        for mayOvershoot in [false, true] {
            for source in ascending.reversed() {
                items[source] = ContiguousArray(
                    items[source].filter { !shed($0, from: source, mayOvershoot, move) })
            }
        }
    }

    private mutating func shed(
        _ item: Item, from source: Int, _ mayOvershoot: Bool, _ move: (Item, Int, Int) -> Bool
    ) -> Bool {
        let margin = gauge.slack / 2
        let (low, high) = (gauge.mean - margin, gauge.mean + margin)
        guard mayOvershoot || gauge[source] - item.weight >= low else { return false }
        let mustGive = isHigh[source] && gauge[source] > high
        for target in ascending {
            let gap = gauge[source] - gauge[target]
            let fits =
                mayOvershoot ? item.weight <= gap * Self.largestShare : gauge[target] + item.weight <= high
            // Heavier targets fail these too.
            guard fits, item.weight <= gap - margin, mustGive || gauge[target] < low else { return false }
            guard mustGive || isLow[target], move(item, source, target) else { continue }
            gauge.move(item.weight, from: source, to: target)
            restoreOrder()
            return true
        }
        return false
    }

    /// Insertion sort, because only two bins have changed.
    private mutating func restoreOrder() {
        for start in ascending.indices.dropFirst() {
            var position = start
            while position > 0, gauge[ascending[position]] < gauge[ascending[position - 1]] {
                ascending.swapAt(position, position - 1)
                position -= 1
            }
        }
    }
}

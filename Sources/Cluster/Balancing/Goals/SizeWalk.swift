/// Offers partitions so that those that are taken have a wanted size on average. It walks from that size up
/// and down a sorted list, in the direction that keeps the sum nearer to what is wanted.
struct SizeWalk {
    /// The smallest first.
    private let partitions: [Int]
    private let wanted: Double
    /// Bytes taken beyond `wanted` for each partition.
    private var surplus: Double
    private var up: Int
    private var down: Int

    init(_ partitions: [Int], wanted: Double, surplus: Double, _ layout: Layout) {
        self.partitions = partitions
        self.wanted = wanted
        self.surplus = surplus
        var range = partitions.indices
        while !range.isEmpty {
            let middle = (range.lowerBound + range.upperBound) / 2
            let isSmaller = layout.partitions[partitions[middle]].byteCount < wanted
            range = isSmaller ? middle + 1..<range.upperBound : range.lowerBound..<middle
        }
        up = range.lowerBound
        down = up - 1
    }

    /// The next partition for which `replica` finds one to take. Those that it refuses are not offered again.
    mutating func next(_ layout: Layout, replica: (Int) -> Int?) -> (partition: Int, replica: Int)? {
        var (larger, smaller): (Int?, Int?)
        while up < partitions.count {
            larger = replica(partitions[up])
            if larger != nil { break }
            up += 1
        }
        while down >= 0 {
            smaller = replica(partitions[down])
            if smaller != nil { break }
            down -= 1
        }
        func surplus(with position: Int) -> Double {
            self.surplus + layout.partitions[partitions[position]].byteCount - wanted
        }
        if let larger, smaller == nil || abs(surplus(with: up)) < abs(surplus(with: down)) {
            self.surplus = surplus(with: up)
            up += 1
            return (partitions[up - 1], larger)
        }
        guard let smaller else { return nil }
        self.surplus = surplus(with: down)
        down -= 1
        return (partitions[down + 1], smaller)
    }
}

/// Which records of one partition a subscription has read. Its size depends on the producers and on the gaps
/// in their sequences, but not on the number of records.
struct PartitionLedger: Sendable {
    enum Arrival {
        case inOrder
        /// A later record of its producer has come before it.
        case reordered
        case repeated
    }

    private struct Sequence {
        var next: UInt64 = 0
        /// The numbers below `next` that have not come, in ascending order.
        var gaps: [Range<UInt64>] = []
    }

    /// Beyond it the oldest gap is given up: a record that fills it later counts as repeated.
    static let maximumGapCount = 4_096

    /// After the highest offset that was read.
    var nextOffset: Int64 = 0
    private var others: [UInt32: Sequence] = [:]
    /// The records of a batch have one producer, so most need no look-up.
    private var producer: UInt32?
    private var current = Sequence()

    mutating func note(producer: UInt32, sequence number: UInt64) -> Arrival {
        if producer != self.producer {
            if let previous = self.producer { others[previous] = current }
            (self.producer, current) = (producer, others.removeValue(forKey: producer) ?? Sequence())
        }
        if number >= current.next {
            if number > current.next { addGaps([current.next..<number], at: current.gaps.count) }
            current.next = number &+ 1
            return .inOrder
        }
        guard let place = current.gaps.lastIndex(where: { $0.lowerBound <= number }),
            current.gaps[place].contains(number)
        else { return .repeated }
        let gap = current.gaps.remove(at: place)
        addGaps([gap.lowerBound..<number, number + 1..<gap.upperBound], at: place)
        return .reordered
    }

    private mutating func addGaps(_ gaps: [Range<UInt64>], at place: Int) {
        current.gaps.insert(contentsOf: gaps.lazy.filter { !$0.isEmpty }, at: place)
        if current.gaps.count > Self.maximumGapCount { current.gaps.removeFirst() }
    }
}

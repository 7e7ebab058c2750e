/// Numbers that come mostly in ascending order. Its size depends on the gaps between them, and has a limit.
struct NumberSet: Sendable {
    enum Place {
        /// Above all numbers of the set.
        case ahead
        case inGap
        case present
        /// Among or below gaps that were given up, so it may be present or not.
        case forgotten
    }

    /// Beyond it the oldest gap is given up.
    static let maximumGapCount = 4_096

    /// The sum of the sizes of the gaps that were given up.
    private(set) var forgottenCount = 0
    private var forgottenEnd: Int64 = 0
    /// After the highest number.
    private(set) var end: Int64 = 0
    /// Below `end`, in ascending order.
    private var gaps: [Range<Int64>] = []

    /// The numbers that are present or forgotten.
    var ranges: [Range<Int64>] {
        zip([0] + gaps.map(\.upperBound), gaps.map(\.lowerBound) + [end]).map { $0..<$1 }
    }

    func place(of number: Int64) -> Place {
        if number >= end { return .ahead }
        if number < forgottenEnd { return .forgotten }
        let index = firstGap(endingAfter: number)
        return index < gaps.count && gaps[index].contains(number) ? .inGap : .present
    }

    mutating func insert(_ numbers: Range<Int64>) {
        if numbers.isEmpty { return }
        if numbers.lowerBound > end {
            gaps.append(end..<numbers.lowerBound)
        } else if numbers.lowerBound < end {
            fillGaps(numbers)
        }
        end = max(end, numbers.upperBound)
        guard gaps.count > Self.maximumGapCount else { return }
        let oldest = gaps.removeFirst()
        (forgottenCount, forgottenEnd) = (forgottenCount + oldest.count, oldest.upperBound)
    }

    private mutating func fillGaps(_ numbers: Range<Int64>) {
        let first = firstGap(endingAfter: numbers.lowerBound)
        let touched = gaps[first...].prefix { $0.lowerBound < numbers.upperBound }
        guard let lower = touched.first?.lowerBound, let upper = touched.last?.upperBound else { return }
        let rests = [lower..<max(lower, numbers.lowerBound), min(upper, numbers.upperBound)..<upper]
        gaps.replaceSubrange(touched.indices, with: rests.filter { !$0.isEmpty })
    }

    private func firstGap(endingAfter number: Int64) -> Int {
        var (lower, upper) = (0, gaps.count)
        while lower < upper {
            let middle = (lower + upper) / 2
            if gaps[middle].upperBound > number { upper = middle } else { lower = middle + 1 }
        }
        return lower
    }
}

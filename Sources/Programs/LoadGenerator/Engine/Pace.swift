/// The rate of all producers over time: constant, or a ramp of straight lines between points.
struct Pace: Sendable {
    struct Point: Sendable {
        /// From the start.
        let nanoseconds: UInt64
        /// Records a second.
        let rate: Int
    }

    /// The first is at the start. After the last one the rate stays.
    let points: [Point]
    /// The records that are due before each point.
    private let dueCounts: [Double]

    /// - Parameter ramp: in the order of time. Two points at one time are a step.
    init(rate: Int, ramp: [Point] = []) {
        points = [Point(nanoseconds: 0, rate: rate)] + ramp
        var counts = [0.0]
        for (from, to) in zip(points, ramp) {
            let seconds = Double(to.nanoseconds - from.nanoseconds) / 1e9
            counts.append(counts[counts.count - 1] + seconds * (Double(from.rate) + Double(to.rate)) / 2)
        }
        dueCounts = counts
    }

    static func isInOrder(_ ramp: [Point]) -> Bool {
        zip(ramp, ramp.dropFirst()).allSatisfy { $0.nanoseconds <= $1.nanoseconds }
    }

    /// The records that are due in the first `nanoseconds`.
    func dueCount(within nanoseconds: UInt64) -> Double {
        let place = points.lastIndex { $0.nanoseconds <= nanoseconds } ?? 0
        let seconds = Double(nanoseconds - points[place].nanoseconds) / 1e9
        return dueCounts[place] + seconds * (Double(points[place].rate) + slope(after: place) * seconds / 2)
    }

    /// How long after the start a record is due; nil if it never is.
    /// - Parameter number: of the records before it.
    func nanoseconds(ofRecord number: Double) -> UInt64? {
        let place = dueCounts.lastIndex { $0 <= number } ?? 0
        let (rest, rate) = (number - dueCounts[place], Double(points[place].rate))
        let reached = max(0, rate * rate + 2 * slope(after: place) * rest).squareRoot()
        if rate + reached == 0 { return place == points.count - 1 ? nil : points[place].nanoseconds }
        return points[place].nanoseconds + UInt64(min(2e9 * rest / (rate + reached), 0x1p62))
    }

    /// By how much the rate changes in a second. The next point, if any, must be later.
    private func slope(after place: Int) -> Double {
        guard place + 1 < points.count else { return 0 }
        let (from, to) = (points[place], points[place + 1])
        return Double(to.rate - from.rate) * 1e9 / Double(to.nanoseconds - from.nanoseconds)
    }
}

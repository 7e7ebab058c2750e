/// Chooses the rates that a search for the limit tries.
///
/// It first draws the curve in quarters of the unpaced throughput. It goes further up while rates last, or
/// down while they do not. Then it halves the distance between the highest that lasts and the next one.
/// One pause of a broker fails any rate, so the search settles only below a rate that has failed twice.
struct RateSearch {
    /// The search ends when the two rates are so close.
    static let precision = 0.04
    private static let maximumStepCount = 40
    /// Below this share of the throughput the load is not what keeps the latency high.
    private static let lowestShare = 1.0 / 256
    /// A failure below this share of the throughput is unexpected, so its rate is tried again at once.
    private static let easyShare = 0.8

    private let throughput: Double
    private var stepCount = 0
    /// The highest rate that has lasted.
    private(set) var lasting: Int?
    /// The rates above it that have not, and how often.
    private var failureCounts: [Int: Int] = [:]

    /// - Parameter throughput: records a second without a rate.
    init(throughput: Double) { self.throughput = max(throughput, 4) }

    /// Nil when the search is over.
    var next: Int? {
        guard stepCount < Self.maximumStepCount else { return nil }
        guard let failing = failureCounts.keys.min() else {
            return lasting.map { $0 + Int(max(throughput, Double($0)) / 4) } ?? Int(throughput / 4)
        }
        let lower = rate(below: failing)
        let isUnexpected = Double(failing) < Self.easyShare * throughput
        return failureCounts[failing] == 1 && (isUnexpected || lower == nil) ? failing : lower
    }

    private func rate(below failing: Int) -> Int? {
        guard let lasting else {
            return failing >= 4 && Double(failing) / 4 >= throughput * Self.lowestShare - 1
                ? failing / 4 : nil
        }
        let distance = failing - lasting
        return distance > 1 && Double(distance) > Self.precision * Double(failing)
            ? lasting + distance / 2 : nil
    }

    mutating func note(_ rate: Int, lasts: Bool) {
        stepCount += 1
        if lasts {
            (lasting, failureCounts[rate]) = (rate, nil)
        } else {
            failureCounts[rate, default: 0] += 1
        }
    }
}

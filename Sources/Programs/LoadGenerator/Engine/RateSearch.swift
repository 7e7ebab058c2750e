/// Chooses the rates that a search for the limit tries.
///
/// It first draws the curve in quarters of the unpaced throughput. It goes further up while rates last, or
/// down while they do not. Then it halves the distance between the highest that lasts and the next one.
struct RateSearch {
    /// The search ends when the two rates are so close.
    static let precision = 0.04
    private static let maximumStepCount = 30
    /// Below this share of the throughput the load is not what keeps the latency high.
    private static let lowestShare = 1.0 / 256

    private let throughput: Double
    private var stepCount = 0
    /// The highest rate that has lasted, below `failing`.
    private(set) var lasting: Int?
    /// The lowest rate that has not.
    private var failing: Int?

    /// - Parameter throughput: records a second without a rate.
    init(throughput: Double) { self.throughput = max(throughput, 4) }

    /// Nil when the search is over.
    var next: Int? {
        guard stepCount < Self.maximumStepCount else { return nil }
        switch (lasting, failing) {
        case (nil, nil): return Int(throughput / 4)
        case (let lasting?, nil): return lasting + Int(max(throughput, Double(lasting)) / 4)
        case (nil, let failing?):
            return failing >= 4 && Double(failing) / 4 >= throughput * Self.lowestShare - 1
                ? failing / 4 : nil
        case (let lasting?, let failing?):
            let distance = failing - lasting
            return distance > 1 && Double(distance) > Self.precision * Double(failing)
                ? lasting + distance / 2 : nil
        }
    }

    mutating func note(_ rate: Int, lasts: Bool) {
        stepCount += 1
        if lasts { lasting = rate } else { failing = rate }
    }
}

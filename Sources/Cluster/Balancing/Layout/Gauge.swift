/// One kind of load on each of several bins, such as bytes on brokers or traffic on lanes.
///
/// Bins within `slack` of the mean are balanced. Moves change neither the mean nor the slack, so the sum of
/// the squared distances from that band can only fall: this is why plans converge.
struct Gauge {
    private(set) var values: [Double]
    /// The bins that share the load. The others neither give nor take any.
    let members: [Int]
    private(set) var mean = 0.0
    private(set) var slack = 0.0

    /// The part of the band that goals of lower priority may use. The rest absorbs noise, which would
    /// otherwise take a bin out of the band and have their moves undone.
    private static let lentShare = 0.7

    init(binCount: Int, members: [Int]) {
        values = Array(repeating: 0, count: binCount)
        self.members = members
    }

    subscript(bin: Int) -> Double { values[bin] }

    mutating func add(_ weight: Double, to bin: Int) { values[bin] += weight }

    mutating func move(_ weight: Double, from source: Int, to target: Int) {
        values[source] -= weight
        values[target] += weight
    }

    /// Fixes the band around the mean of the current values.
    /// - Parameter floor: the least slack, so that negligible differences cause no moves.
    mutating func setBand(share: Double, floor: Double) {
        mean = members.reduce(0) { $0 + values[$1] } / Double(max(members.count, 1))
        slack = max(mean * share, floor)
    }

    func isAboveBand(_ bin: Int) -> Bool { values[bin] > mean + slack }
    func isBelowBand(_ bin: Int) -> Bool { values[bin] < mean - slack }
    var isBalanced: Bool { !members.contains { isAboveBand($0) || isBelowBand($0) } }

    /// Whether a move for a goal of lower priority clearly narrows the gap between its bins, or leaves both
    /// well within the band.
    func allows(_ weight: Double, from source: Int, to target: Int) -> Bool {
        let (left, reached) = (values[source] - weight, values[target] + weight)
        let room = slack * Self.lentShare
        return weight == 0 || reached <= values[source] - (slack - room)
            || left >= mean - room && reached <= mean + room
    }
}

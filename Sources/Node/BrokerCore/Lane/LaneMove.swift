/// The move of one partition to another lane, as the lane that it leaves decides it. Does no I/O.
///
/// | phase | meanwhile | ends when |
/// | --- | --- | --- |
/// | preparing | the old lane serves; the log leaves the journal | background work has ended |
/// | rerouting | lanes begin to send work to the new lane, which holds it | every lane has confirmed |
/// | draining | the old lane finishes the work that it got before | the log is at rest |
///
/// Only the first phase can be given up: afterwards the new lane holds requests that the old one must not
/// overtake.
package struct LaneMove: Equatable {
    enum Phase: Equatable {
        case preparing
        case rerouting(missingCount: Int)
        case draining
    }

    /// What the lane has found when it looked at the partition.
    enum Readiness {
        /// The next phase may begin.
        case ready
        case busy
        /// The partition must not move.
        case unfit
    }

    enum Step: Equatable {
        case lookAgain(afterMilliseconds: Int64)
        case giveUp
        case reroute
        case transfer
    }

    let target: Int
    private(set) var phase = Phase.preparing
    /// In monotonic nanoseconds.
    private var phaseStart: UInt64
    private let laneCount: Int

    /// How many partitions may be leaving a lane at a time.
    static let concurrencyLimit = 16
    static let preparationMilliseconds: Int64 = 10_000
    /// The pause between two looks is a small part of the time that the phase has taken, within these bounds.
    static let pauseMilliseconds: ClosedRange<Int64> = 1...100

    init(to target: Int, laneCount: Int, now: UInt64) {
        self.target = target
        self.laneCount = laneCount
        phaseStart = now
    }

    /// Whether the move cannot be given up any more.
    package var isCommitted: Bool { phase != .preparing }

    /// Not while lanes are rerouting.
    mutating func advance(_ readiness: Readiness, now: UInt64) -> Step {
        let milliseconds = Int64((now - min(phaseStart, now)) / 1_000_000)
        switch (phase, readiness) {
        case (.preparing, .ready):
            phase = .rerouting(missingCount: laneCount)
            phaseStart = now
            return .reroute
        case (.preparing, .unfit): return .giveUp
        case (.preparing, .busy) where milliseconds >= Self.preparationMilliseconds: return .giveUp
        case (.draining, .ready): return .transfer
        default:
            let bounds = Self.pauseMilliseconds
            return .lookAgain(
                afterMilliseconds: min(max(milliseconds / 8, bounds.lowerBound), bounds.upperBound))
        }
    }

    /// A lane sends nothing more for the partition to the old lane.
    /// - Returns: whether it was the last.
    mutating func noteRerouted() -> Bool {
        guard case .rerouting(let missingCount) = phase else { return false }
        phase = missingCount > 1 ? .rerouting(missingCount: missingCount - 1) : .draining
        return phase == .draining
    }
}

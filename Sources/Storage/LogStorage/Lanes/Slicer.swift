public import Base

/// Spreads a walk over all logs of a lane over its turns. Work is counted in units of a few microseconds.
public struct Slicer {
    /// Runs a slice in a later turn, unless the lane ends. The slice returns its units.
    public typealias Submit = (_ slice: @escaping () -> Int) -> Void
    public typealias TimeLimit = (nanoseconds: UInt64, source: any TimeSource)

    /// The units of a call that changes the file system.
    static let fileCost = 20

    private let budget: WorkBudget
    private let timeSource: (any TimeSource)?
    private let submit: Submit

    /// - Parameters:
    ///   - budget: the units after which a slice ends.
    ///   - timeLimit: ends it earlier, because a busy disk can make a unit take far longer.
    public init(budget: Int, timeLimit: TimeLimit? = nil, submit: @escaping Submit) {
        // A slice ends only when it has exceeded its time limit.
        self.budget = WorkBudget(
            units: budget, nanoseconds: timeLimit?.nanoseconds.addingSaturated(1) ?? .max)
        timeSource = timeLimit?.source
        self.submit = submit
    }

    /// Does all work in one slice.
    public static var atOnce: Slicer { Slicer(budget: .max) { _ = $0() } }

    /// Repeats `step`, which returns its units, until it returns nil. The first slice runs at once.
    /// - Returns: the units of that slice.
    @discardableResult
    public func run(_ step: @escaping () -> Int?, then: @escaping () -> Void) -> Int {
        var start = timeSource?.monotonicNanoseconds() ?? 0
        var budget = budget
        while !budget.isSpent {
            guard let units = step() else {
                then()
                return budget.spentUnits
            }
            let now = timeSource?.monotonicNanoseconds() ?? 0
            budget.spend(units, nanoseconds: now - start)
            start = now
        }
        submit { run(step, then: then) }
        return budget.spentUnits
    }
}

internal import Foundation

/// The seeds of simulations. Every run has the same ones, unless `DMQ_FIRST_SEED` or `DMQ_SEEDS` is set.
public enum Seeds {
    /// `DMQ_FIRST_SEED`, or 1.
    public static let first = number(in: "DMQ_FIRST_SEED") ?? 1
    /// `DMQ_SEEDS`.
    public static let requestedCount = number(in: "DMQ_SEEDS")

    /// `count` seeds, unless the environment requests another number.
    /// - Parameter cost: the requested number is divided by it, for simulations whose seeds take long.
    public static func range(_ count: UInt64, cost: UInt64 = 1) -> Range<UInt64> {
        first..<first + (requestedCount.map { max($0 / cost, 1) } ?? count)
    }

    /// The same, with a count for each build configuration.
    public static func range(debug: UInt64, release: UInt64, cost: UInt64 = 1) -> Range<UInt64> {
        #if DEBUG
            range(debug, cost: cost)
        #else
            range(release, cost: cost)
        #endif
    }

    private static func number(in variable: String) -> UInt64? {
        ProcessInfo.processInfo.environment[variable].flatMap { UInt64($0) }
    }
}

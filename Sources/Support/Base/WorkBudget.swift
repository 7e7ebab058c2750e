/// Limits the work of one turn or slice, so that a lane serves other requests in between.
///
/// Work is counted in units, so that tests and simulations see it divided. Time can be limited too, because a
/// busy machine or a slow disk can make a unit take far longer.
public struct WorkBudget: Sendable {
    @usableFromInline let limit: (units: Int, nanoseconds: UInt64)
    @usableFromInline var spent: (units: Int, nanoseconds: UInt64) = (0, 0)

    public init(units: Int, nanoseconds: UInt64 = .max) { limit = (units, nanoseconds) }

    @inlinable public var spentUnits: Int { spent.units }
    @inlinable public var remainingUnits: Int { max(limit.units - spent.units, 0) }
    /// Whether either limit has been reached.
    @inlinable public var isSpent: Bool {
        spent.units >= limit.units || spent.nanoseconds >= limit.nanoseconds
    }

    /// Counts work that has been done. It may exceed the limits.
    @inlinable
    public mutating func spend(_ units: Int, nanoseconds: UInt64 = 0) {
        spent.units += units
        spent.nanoseconds += nanoseconds
    }

    /// Makes the whole budget available again. An excess is not carried over.
    @inlinable
    public mutating func renew() { spent = (0, 0) }
}

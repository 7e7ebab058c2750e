internal import Base

/// A fault that is injected into a disk, to test how a cluster reacts. `description` is its text in the file
/// `dmq.disk.fault.file`.
public enum DiskDisturbance: Sendable, Equatable, CustomStringConvertible {
    /// Each sync takes this much longer.
    case slow(milliseconds: UInt64)
    /// In each period, no sync completes for the first `milliseconds`.
    case stall(milliseconds: UInt64, periodMilliseconds: UInt64)
    /// No sync completes.
    case hang
    /// No sync completes, and writes to the page cache block too, as in a frozen file system.
    case freeze
    /// The volume reports no free space.
    case full

    /// Nil for any text that `description` does not produce.
    public init?(_ text: String) {
        let words = text.split(whereSeparator: \.isWhitespace)
        let numbers = words.dropFirst().compactMap { UInt64($0) }
        guard let kind = words.first, numbers.count == words.count - 1 else { return nil }
        switch (String(kind), numbers.count) {
        case ("slow", 1): self = .slow(milliseconds: numbers[0])
        case ("stall", 2): self = .stall(milliseconds: numbers[0], periodMilliseconds: numbers[1])
        case ("hang", 0): self = .hang
        case ("freeze", 0): self = .freeze
        case ("full", 0): self = .full
        default: return nil
        }
    }

    public var description: String {
        switch self {
        case .slow(let milliseconds): "slow \(milliseconds)"
        case .stall(let milliseconds, let period): "stall \(milliseconds) \(period)"
        case .hang: "hang"
        case .freeze: "freeze"
        case .full: "full"
        }
    }

    /// When a sync that was requested at `start` may begin, in nanoseconds of the monotonic clock.
    public func release(ofSyncAt start: UInt64) -> UInt64 {
        switch self {
        case .slow(let milliseconds): return start.adding(milliseconds: milliseconds)
        case .stall(let milliseconds, let period):
            let periodStart = start - start % max(UInt64.nanoseconds(milliseconds: period), 1)
            return max(start, periodStart.adding(milliseconds: milliseconds))
        case .hang, .freeze: return .max
        case .full: return start
        }
    }
}

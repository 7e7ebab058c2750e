internal import Base
public import SystemIO

/// Measures how fast the lanes of a node fill its page cache, and how large that is. Thread-safe.
public final class CacheDemand: Sendable {
    private struct State {
        var size: PageCacheSize
        /// Moving averages, in bytes per second.
        var rates = (all: 0.0, led: 0.0)
        /// The bytes since `periodStart`, which the rates do not include yet.
        var counts = (all: 0, led: 0)
        var periodStart: UInt64?
        var measurementTime: UInt64 = 0
        var byteCountSinceMeasurement = 0
        /// What was written since the rate became high enough for a policy.
        var busyByteCount = 0

        /// What can be written before half of the cache is in use. Until then a burst drops nothing:
        /// freeing pages costs CPU time, and the kernel would not have had to evict any.
        var spareByteCount: Int { size.freeByteCount - size.byteCount / 2 }
    }

    /// A period is a little shorter than the pause of an idle lane, so that each of its reports ends one.
    private static let periodNanoseconds: UInt64 = 900_000_000
    /// The rates are averages over about this time, so that a short burst drops nothing.
    private static let averageSeconds = 4.0
    /// The size of the cache is measured again after this time, if this much was written meanwhile.
    private static let measurementNanoseconds: UInt64 = 60_000_000_000
    private static let measurementByteCount = 16 << 20

    let limits: CacheLimits
    private let state: Locked<State>
    private let measureCache: @Sendable () -> PageCacheSize

    /// - Parameter measureCache: is called once here.
    public init(limits: CacheLimits = CacheLimits(), measureCache: @escaping @Sendable () -> PageCacheSize) {
        self.limits = limits
        self.measureCache = measureCache
        state = Locked(State(size: measureCache()))
    }

    /// Counts what a lane has written since its last report.
    /// - Returns: nil if nothing is to be dropped.
    func report(byteCount: Int, ledByteCount: Int, now: UInt64) -> CachePolicy? {
        state.withLock { state in
            state.counts = (state.counts.all + byteCount, state.counts.led + ledByteCount)
            state.byteCountSinceMeasurement += byteCount
            let start = state.periodStart ?? now
            state.periodStart = start
            if now >= start + Self.periodNanoseconds {
                let seconds = Double(now - start) / 1e9
                let weight = min(seconds / Self.averageSeconds, 1)
                state.rates.all += (Double(state.counts.all) / seconds - state.rates.all) * weight
                state.rates.led += (Double(state.counts.led) / seconds - state.rates.led) * weight
                (state.counts, state.periodStart) = ((0, 0), now)
            }
            let policy = CachePolicy(cacheByteCount: state.size.byteCount, rates: state.rates, limits)
            state.busyByteCount = policy == nil ? 0 : state.busyByteCount + byteCount
            // Retention or a host that evicts idle pages can keep memory free under a load that never ends.
            let isLasting = state.busyByteCount >= state.size.byteCount / 2
            return isLasting || state.spareByteCount <= 0 ? policy : nil
        }
    }

    /// Whether the caller should have `measure` called. Only one caller is told so.
    public func claimMeasurement(now: UInt64) -> Bool {
        state.withLock { state in
            let mayHaveFilled =
                state.spareByteCount > 0 && state.byteCountSinceMeasurement >= state.spareByteCount
            guard state.byteCountSinceMeasurement >= Self.measurementByteCount,
                mayHaveFilled || now >= state.measurementTime + Self.measurementNanoseconds
            else { return false }
            (state.measurementTime, state.byteCountSinceMeasurement) = (now, 0)
            return true
        }
    }

    /// Measures the cache again, because limits and other programs change. Not on a lane.
    public func measure() {
        let size = measureCache()
        state.withLock { $0.size = size }
    }
}

internal import Base

/// Decides when a frame may begin.
///
/// A network volume works on several writes at once, so a record need not wait for the running one. Other
/// disks only queue them, and each then takes longer. The pacer tells them apart by comparing the times of
/// overlapping frames with those of single ones.
///
/// A quick disk could take a frame for every few entries, and each costs a flush, a block and a wake-up. So a
/// frame with several entries is followed by a short rest. Times are nanoseconds.
struct FramePacer {
    /// A moving average of the frames that began on an idle journal; 0 before the first.
    private(set) var usualTime: UInt64 = 0
    /// No frame begins on an idle journal before this time.
    private(set) var restEnd: UInt64 = 0
    private var lastStart: UInt64 = 0
    /// Grows with each overlapping frame that was as quick as a single one, and falls with the others.
    private var credit = FramePacer.firstCredit
    /// The single frames that must pass before the next attempt to overlap.
    private var pauseCount = 0
    private var pauses = Backoff(first: 16, longest: 2048)
    private let shortestGap: UInt64

    /// The most frames in flight. A record then waits a quarter of a write, at most, before its own begins.
    static let depth = 4
    /// A frame and its rest take one usual time for each entry, up to this many and up to `shortestGap`.
    private static let largestRestFactor = 4
    private static let firstCredit = 3
    private static let largestCredit = 24

    /// - Parameter shortestGap: see `JournalOptions.overlapNanoseconds`.
    init(shortestGap: UInt64) { self.shortestGap = shortestGap }

    /// When the next frame may begin; nil if one has to end first.
    func nextStart(inFlightCount: Int) -> UInt64? {
        if inFlightCount == 0 { return restEnd }
        // A frame that is about to end is not worth another thread's wake-up.
        guard inFlightCount < Self.depth, pauseCount == 0, 2 * usualTime > 3 * shortestGap else { return nil }
        return lastStart + max(usualTime / UInt64(Self.depth), shortestGap)
    }

    mutating func noteStart(at now: UInt64, entryCount: Int) {
        lastStart = now
        let factor = entryCount > 1 ? min(entryCount, Self.largestRestFactor) : 0
        restEnd = now + min(UInt64(factor) * usualTime, shortestGap)
    }

    mutating func noteEnd(after time: UInt64, overlapped: Bool) {
        guard overlapped else {
            // One stall must not count for much.
            usualTime = usualTime == 0 ? time : (7 * usualTime + min(time, 3 * usualTime)) / 8
            pauseCount = max(pauseCount - 1, 0)
            return
        }
        guard pauseCount == 0 else { return }
        credit = min(credit + (4 * time <= 5 * usualTime ? 1 : -2), Self.largestCredit)
        if credit == Self.largestCredit { pauses.reset() }
        guard credit < 0 else { return }
        (credit, pauseCount) = (Self.firstCredit, Int(pauses.next()))
    }
}

internal import Base

/// Applies the `DiskDisturbance` or the `ModelledVolume` that a file names to a `PosixFileSystem`. Any
/// thread may call.
///
/// The threads that use the disk read the file themselves, at most ten times a second. So an idle node does
/// not wake up for it, and a fault can end while all threads wait.
public final class DisturbedDisk: Sendable {
    private struct Reading: Sendable {
        var disturbance: DiskDisturbance?
        var volume: ModelledVolume?
        var debt = ModelledVolume.Debt()
        var expiry: UInt64 = 0
    }

    /// How often a sync that is held back is looked at again.
    public static let retryMilliseconds: Int64 = 20
    private static let readMilliseconds: Int64 = 100

    private let path: String
    private let clock = SystemClock()
    private let pause = Pause()
    private let reading = Locked(Reading())

    /// - Parameter path: of the file. While it is missing or not understood, the disk works.
    public init(path: String) { self.path = path }

    var now: UInt64 { clock.monotonicNanoseconds() }

    var disturbance: DiskDisturbance? {
        let now = self.now
        return reading.withLock { reading in
            if now >= reading.expiry {
                let text = KernelText.content(of: path)
                (reading.disturbance, reading.volume) = (DiskDisturbance(text), ModelledVolume(text))
                reading.expiry = now.adding(milliseconds: Self.readMilliseconds)
            }
            return reading.disturbance
        }
    }

    /// Whether a sync that was requested at `start` still has to wait.
    func holds(syncAt start: UInt64) -> Bool { (disturbance?.release(ofSyncAt: start) ?? 0) > now }

    func waitToSync() {
        let start = now
        while holds(syncAt: start) { sleep() }
    }

    /// Takes as long as the modelled volume would for a sync. Syncs through io_uring do not come here.
    func waitForVolume(byteCount: Int, changesMetadata: Bool) {
        let now = self.now
        let end = reading.withLock { reading in
            let volume = reading.volume
            return volume?.end(ofSyncOf: byteCount, changesMetadata: changesMetadata, at: now, &reading.debt)
        }
        if let end { pause.wait(nanoseconds: end - now) }
    }

    func waitToWrite() { while disturbance == .freeze { sleep() } }

    func sleep() { pause.wait(nanoseconds: .nanoseconds(milliseconds: Self.retryMilliseconds)) }
}

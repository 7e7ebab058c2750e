import Base
internal import ObjectStore
internal import RemoteLog
import SystemIO

/// Finds out whether the cluster of an archive still runs, by watching its heartbeat.
struct ArchiveLiveness {
    let reader: BucketReader
    let warn: (String) -> Void

    /// Added to two periods, for a busy broker or store.
    private static let slackMilliseconds: Int64 = 2000
    private static let longestWaitMilliseconds: Int64 = 300_000
    /// The clocks of the cluster and of this machine may differ by this much.
    private static let skewMilliseconds: Int64 = 600_000

    /// Waits for the next heartbeat, unless the last one is old.
    func isRunning(_ archive: Archive) throws -> Bool {
        let clock = SystemClock()
        let start = clock.wallClockMilliseconds()
        // A running cluster replaces a damaged heartbeat like any other.
        let damaged = ClusterHeartbeat(
            writtenMilliseconds: start, periodMilliseconds: ClusterHeartbeat.longestIntervalMilliseconds)
        func read() throws -> ClusterHeartbeat? {
            do throws(ObjectStoreError) { return try reader.heartbeat(archive: archive.archive) } catch {
                if error.kind == .damaged { return damaged }
                throw error
            }
        }
        guard let first = try read() else { return false }
        let wait = min(
            max(first.periodMilliseconds, 0).multipliedSaturated(by: 2).addingSaturated(
                Self.slackMilliseconds),
            Self.longestWaitMilliseconds)
        if start.subtractingSaturated(first.writtenMilliseconds) > wait + Self.skewMilliseconds {
            return false
        }
        warn("watching for \(wait / 1000) s whether the cluster of the archive \(archive.archive) still runs")
        let end = clock.monotonicNanoseconds().adding(milliseconds: wait)
        while clock.monotonicNanoseconds() < end {
            Pause().wait(nanoseconds: .nanoseconds(milliseconds: 200))
            if try read() != first { return true }
        }
        return false
    }
}

internal import ClusterBackup
internal import ClusterTools
internal import CommandSupport
internal import SystemIO
internal import TextFormats

/// Shows the progress of a backup or restore.
final class ProgressLine {
    private let clock = CommandHost.current.clock
    private let line = StatusLine(logSeconds: 60)
    /// Nil until copying begins.
    private var start: UInt64?

    var observer: CopyObserver {
        CopyObserver(
            warn: { [self] text in
                erase()
                Terminal.complain(text)
            }, progress: show)
    }

    private func show(_ progress: CopyProgress) {
        let now = clock.monotonicNanoseconds()
        let start = start ?? now
        self.start = start
        let rate = Int64(Double(progress.byteCount) / (Double(max(now - start, 1_000_000)) / 1e9))
        line.show(
            "\(progress.percentage) %, \(ByteCountText.format(progress.byteCount)), "
                + "\(ByteCountText.format(rate))/s")
    }

    /// Removes the line from the terminal.
    func erase() { line.erase() }
}

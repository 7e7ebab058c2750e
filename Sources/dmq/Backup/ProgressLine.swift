internal import ClusterBackup
internal import SystemIO
internal import TextFormats

/// Shows the progress of a backup or restore: one line that changes on a terminal, or a line each minute for
/// logs.
final class ProgressLine {
    private static let terminalNanoseconds: UInt64 = 200_000_000
    private static let logNanoseconds: UInt64 = 60_000_000_000
    private static let eraseLine = "\r\u{1B}[K"

    private let clock = SystemClock()
    private let isTerminal = StandardStream.error.isTerminal
    /// Nil until copying begins.
    private var start: UInt64?
    private var lastShown: UInt64?

    var observer: CopyObserver {
        CopyObserver(
            warn: { [self] text in
                erase()
                Program.complain(text)
            }, progress: show)
    }

    private func show(_ progress: CopyProgress) {
        let now = clock.monotonicNanoseconds()
        let start = start ?? now
        self.start = start
        let interval = isTerminal ? Self.terminalNanoseconds : Self.logNanoseconds
        guard now - (lastShown ?? start) >= interval else { return }
        lastShown = now
        let rate = Int64(Double(progress.byteCount) / (Double(now - start) / 1e9))
        let text =
            "\(progress.percentage) %, \(ByteCountText.format(progress.byteCount)), "
            + "\(ByteCountText.format(rate))/s"
        _ = try? StandardStream.error.write(isTerminal ? Self.eraseLine + text : text + "\n")
    }

    /// Removes the line from the terminal.
    func erase() { if isTerminal, lastShown != nil { _ = try? StandardStream.error.write(Self.eraseLine) } }
}

/// Log lines that a peer can cause as often as it likes: so many in a span of time, and then a count of those
/// that were left out. Owned by one thread.
public final class BoundedLog {
    /// A line, also one whose level is below the logger's threshold.
    public struct Line: Sendable {
        /// Nanoseconds of the monotonic clock.
        public let time: UInt64
        public let event: StaticString
        public let fields: [LogField]
    }

    /// The last lines, oldest first, at most `linesPerWindow`.
    public private(set) var recentLines: [Line] = []
    private let log: Logger
    private var windowBegan: UInt64 = 0
    private var written = 0
    private var leftOut = 0

    /// Lines in a window, and its length.
    public static let linesPerWindow = 50
    public static let windowNanoseconds: UInt64 = 10_000_000_000

    public init(_ log: Logger) { self.log = log }

    /// - Parameter now: nanoseconds of the monotonic clock.
    public func write(
        _ level: LogLevel, _ event: StaticString, now: UInt64, _ fields: @autoclosure () -> [LogField]
    ) {
        if now >= windowBegan &+ Self.windowNanoseconds {
            windowBegan = now
            written = 0
        }
        if written >= Self.linesPerWindow {
            leftOut += 1
            return
        }
        written += 1
        let missing = leftOut
        leftOut = 0
        let all = fields() + (missing > 0 ? [LogField("similarLinesLeftOut", missing)] : [])
        if recentLines.count == Self.linesPerWindow { recentLines.removeFirst() }
        recentLines.append(Line(time: now, event: event, fields: all))
        log.log(level, event, all)
    }
}

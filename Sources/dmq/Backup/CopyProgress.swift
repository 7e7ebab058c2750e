import SystemIO
internal import TextFormats

/// The progress of a backup or restore: one line that changes on a terminal, or a line each minute for logs.
struct CopyProgress {
    private static let terminalNanoseconds: UInt64 = 200_000_000
    private static let logNanoseconds: UInt64 = 60_000_000_000

    private let clock = SystemClock()
    private let isTerminal = StandardStream.error.isTerminal
    private let start: UInt64
    private var lastShown: UInt64
    private var totalRecordCount: Int64
    private var doneRecordCount: Int64 = 0
    private(set) var byteCount: Int64 = 0

    /// - Parameter records: the number of records to copy, also those that may have been deleted since.
    init(records: Int64) {
        totalRecordCount = records
        start = clock.monotonicNanoseconds()
        lastShown = start
    }

    /// Sets the number of records that are left to copy.
    mutating func expect(records: Int64) { totalRecordCount = doneRecordCount + records }

    mutating func add(records: Int64, bytes: Int) {
        doneRecordCount += records
        byteCount += Int64(bytes)
        let now = clock.monotonicNanoseconds()
        guard now - lastShown >= (isTerminal ? Self.terminalNanoseconds : Self.logNanoseconds) else { return }
        lastShown = now
        let percent = min(100, doneRecordCount * 100 / max(totalRecordCount, 1))
        let rate = Int64(Double(byteCount) / (Double(now - start) / 1e9))
        let text = "\(percent) %, \(ByteCountText.format(byteCount)), \(ByteCountText.format(rate))/s"
        _ = try? StandardStream.error.write(isTerminal ? "\r\u{1B}[K\(text)" : "\(text)\n")
    }

    /// Removes the line from the terminal.
    func end() { if isTerminal { _ = try? StandardStream.error.write("\r\u{1B}[K") } }
}

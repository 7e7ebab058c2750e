internal import Base

/// The logs that were released without `close()`, and whose threads still have their folders. Without this
/// list it would be chance whether the next opening of such a folder throws `inUse`.
enum ReleasedLogs {
    private struct Entry {
        let path: String
        /// The log's thread holds it until it ends.
        weak var status: Waiters<LogStatus>?
    }

    private static let logs = Locked<[Entry]>([])

    static func add(_ path: String, _ status: Waiters<LogStatus>) {
        logs.withLock { logs in
            logs.removeAll { $0.status == nil }
            logs.append(Entry(path: path, status: status))
        }
    }

    /// Returns when the released logs of this path are closed.
    static func wait(for path: String) async {
        for log in logs.withLock({ $0 }) where log.path == path {
            await log.status?.waitIgnoringCancellation { $0.phase == .closed }
        }
    }
}

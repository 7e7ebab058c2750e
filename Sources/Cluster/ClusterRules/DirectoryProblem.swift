internal import Base

/// What is wrong with a log directory.
public enum DirectoryProblem: Sendable, Equatable {
    /// Committed or possibly committed records were truncated, because a new leader lacked them.
    case lostRecords(count: Int64)
    /// It holds logs that the metadata do not give to its broker, and whose deletion is not on record.
    case strays(byteCount: Int64)
    case offline
    /// The broker refuses records.
    case full(freeByteCount: Int64)
    case nearlyFull
    /// Its disk stalls again and again, or has not been prompt for long enough since.
    case slow
    /// Its disk does not answer.
    case hanging

    /// After it was full, a directory needs this space in addition to the reserve to accept records again.
    private static let reopenByteCount: Int64 = 1 << 20
    /// A directory is nearly full if less than this share of its volume is free.
    private static let scarceShare = 0.05

    /// Finds the problems in a broker's description of a directory.
    /// - Parameters:
    ///   - freeByteCount: nil or negative if the broker does not report it, like `totalByteCount`.
    ///   - reserveByteCount: the broker's `dmq.disk.reserve.bytes`, or 0 if that is unknown.
    ///   - trouble: as the broker reports it; Kafka reports none.
    public static func all(
        isOffline: Bool, freeByteCount: Int64?, totalByteCount: Int64?, reserveByteCount: Int64,
        lostRecordCount: Int64, trouble: DiskTrouble? = nil, strayByteCount: Int64? = nil
    ) -> [DirectoryProblem] {
        var found: [DirectoryProblem] = lostRecordCount > 0 ? [.lostRecords(count: lostRecordCount)] : []
        if isOffline { return found + [.offline] }
        if let strayByteCount { found.append(.strays(byteCount: strayByteCount)) }
        if trouble == .slow { found.append(.slow) }
        if trouble == .hanging { found.append(.hanging) }
        guard let free = freeByteCount, free >= 0 else { return found }
        let isReportedFull = trouble == .full && reserveByteCount == 0
        if isReportedFull || free < reserveByteCount.addingSaturated(reopenByteCount) {
            return found + [.full(freeByteCount: free)]
        }
        return Double(free) < Double(totalByteCount ?? 0) * scarceShare ? found + [.nearlyFull] : found
    }

    /// Something does not work now, or records are gone.
    public var isSevere: Bool {
        if case .strays = self { false } else { self != .nearlyFull && self != .slow }
    }
}

extension Finding {
    /// The problem of a log directory in words.
    public static func ofDirectory(_ path: String, broker: Int32, _ problem: DirectoryProblem) -> Finding {
        let name = "log directory \(path) of broker \(broker)"
        func finding(_ code: Code, _ state: String, _ remedy: String) -> Finding {
            Finding(
                code, problem.isSevere ? .broken : .atRisk, .disk, "\(name) \(state)", remedy: remedy,
                nodes: [broker])
        }
        let repair = "look at the kernel's log, and repair or replace the disk"
        switch problem {
        case .lostRecords(let count):
            // Without the node: a past loss does not explain what is wrong with the broker now.
            return Finding(
                .recordsTruncated, .broken, .partitions,
                "\(name) has lost \(count) record\(count == 1 ? "" : "s"), committed or possibly committed, "
                    + "that a new leader lacked",
                remedy:
                    "dmq set-aside list shows what is kept of them, and the broker's log names the partitions"
                    + "; this report ends after a day, or when broker \(broker) restarts"
            )
        case .strays(let byteCount):
            let size = sizeText(byteCount)
            return Finding(
                .strayFolders, .advice, .disk,
                "\(name) keeps \(size) in stray folders, which the metadata do not give to this broker",
                remedy: "du -sh \(shellWord(path))/*-stray")
        case .offline:
            return finding(.diskFailed, "is offline: it has failed", "\(repair); then restart the broker")
        case .slow: return finding(.diskSlow, "is slow: its disk stalls", repair)
        case .hanging: return finding(.diskHangs, "hangs: its disk does not answer", repair)
        case .full(let free):
            var full = finding(
                .diskFull, "is full and accepts no records",
                "free some space, lower the retention of large topics, or add a disk")
            full.details = [
                "\(free >> 20) MiB are free; it needs more than dmq.disk.reserve.bytes",
                "deleted segments keep their space for file.delete.delay.ms",
            ]
            return full
        case .nearlyFull:
            return Finding(
                .diskNearlyFull, .advice, .disk, "\(name) is nearly full", remedy: "dmq log-dirs --partitions"
            )
        }
    }
}

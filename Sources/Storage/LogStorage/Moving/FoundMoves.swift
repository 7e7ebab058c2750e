internal import Base
public import RecordFormat
internal import SystemIO

/// A move of a log to another log directory that was unfinished when the node stopped.
public struct InterruptedMove: Sendable, Equatable {
    public let partition: TopicPartition
    /// The log directory to which the log was being moved.
    public let targetPath: String
}

/// Startup recovery of logs that were being moved; the cases are listed in LogMove.swift.
extension LogStore {
    /// Resolves duplicate logs of a partition, which a crash at the end of a move leaves. Keeps the one that
    /// reaches further, and renames the other to `-stray`.
    func withoutTwins(_ recovered: [RecoveredPartition], _ newID: () -> UniqueID) -> [RecoveredPartition] {
        if Set(recovered.lazy.map(\.opening.partition)).count == recovered.count { return recovered }
        var result: [RecoveredPartition] = []
        for (_, twins) in Dictionary(grouping: recovered, by: \.opening.partition) {
            // Break ties by path, so that every startup chooses the same log.
            let sorted = twins.sorted {
                $0.reach == $1.reach ? $0.opening.path < $1.opening.path : $0.reach > $1.reach
            }
            result += sorted.prefix(1)
            for other in sorted.dropFirst() {
                let found = opened(other.directory).map {
                    FoundLog(partition: other.opening.partition, path: other.opening.path, opened: $0)
                }
                do {
                    if let found { try setAside(found, "another copy has a higher log end offset", newID()) }
                } catch {
                    _ = other.directory.writeFailed(error)
                }
            }
        }
        return result
    }

    /// Removes the incomplete `-future` copies left by interrupted moves between log directories, and returns
    /// those moves so that they can be restarted. Keeps a copy if its original log was not found.
    func giveUpCopies(of recovered: [RecoveredPartition]) -> [InterruptedMove] {
        let known = Dictionary(
            recovered.map { ($0.opening.partition, $0.directory.path) },
            uniquingKeysWith: { first, _ in first }
        )
        let damaged = Set(recovered.filter { !$0.damage.isEmpty }.map(\.opening.partition))
        var moves: [InterruptedMove] = []
        for opened in onlineDirectories {
            let directory = opened.directory
            guard let entries = try? directory.fileSystem.contents(ofDirectory: directory.path) else {
                continue
            }
            for entry in entries where entry.kind == .directory {
                guard let name = LogLayout.parse(directoryName: entry.name), name.suffix == .future else {
                    continue
                }
                let path = LogLayout.path(directory.path, entry.name)
                guard let home = known[name.partition] else {
                    logger.log(
                        .warn, "future log ignored: its partition has no current log",
                        [LogField("path", path)])
                    continue
                }
                // The copy may have records that a damaged original lacks.
                removeDirectory(
                    path, of: directory, because: damaged.contains(name.partition) ? .leftover : .otherCopy)
                let move = InterruptedMove(partition: name.partition, targetPath: directory.path)
                if home != directory.path && !moves.contains(move) { moves.append(move) }
            }
        }
        return moves
    }
}

extension RecoveredPartition {
    /// Orders duplicate logs: by the latest leader epoch, then the end offset, then the fewest missing
    /// offsets.
    fileprivate var reach: (Int32, Int64, Int64) {
        let faults = contents.segments.all.flatMap(\.health.faults)
        let missing: Int64 = faults.reduce(0) { $0 + ($1.offsets.upperBound - $1.offsets.lowerBound) }
        return (contents.leaderEpochs.latest?.epoch.rawValue ?? -1, contents.logEndOffset.rawValue, -missing)
    }
}

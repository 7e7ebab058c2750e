internal import Base
internal import RecordFormat
internal import SystemIO

/// Compares the partition folders of all log directories with the inventories, before any log is opened.
///
/// | an inventory lists the log, and its folder | result |
/// | --- | --- |
/// | is there | the log is recovered |
/// | is in no log directory | the log is lost, and gets empty segments to be repaired |
/// | is in another one, whose inventory has it too | a move has ended, and the old entry goes |
/// | is in another one only | the entry follows it, unless it is that of an unfinished move |
///
/// Folders with a suffix count for nothing here. Nor does a folder without segments beside one that has some.
struct LogCensus {
    let store: LogStore

    /// - Returns: the logs to recover, including the lost ones.
    func complete(_ folders: [FoundLog]) -> [FoundLog] {
        let twins = Dictionary(grouping: folders, by: \.partition)
        let found = folders.filter { !removeIfVacated($0, beside: twins[$0.partition] ?? []) }
        let places = Dictionary(grouping: found, by: \.partition)
        var lost: [FoundLog] = []
        for opened in store.onlineDirectories where opened.mayBeMarkedClean {
            let names = (try? opened.directory.fileSystem.contents(ofDirectory: opened.directory.path)) ?? []
            let copies = Set(
                names.filter { $0.name.hasSuffix("-future") }.compactMap {
                    LogLayout.parse(directoryName: $0.name)?.partition
                })
            for partition in opened.checkpoints.partitionsWithSegments {
                guard let homes = places[partition]?.map(\.opened) else {
                    let path = LogLayout.path(opened.directory.path, LogLayout.directoryName(partition))
                    lost.append(FoundLog(partition: partition, path: path, opened: opened, isLost: true))
                    continue
                }
                if homes.contains(where: { $0 === opened }) { continue }
                // A move writes the entry of its copy just before it renames the folder.
                if copies.contains(partition) {
                    opened.checkpoints.remove(partition)
                } else {
                    moveEntry(partition, from: opened, to: homes[0])
                }
            }
        }
        return found + lost.sorted { $0.path < $1.path }
    }

    private func moveEntry(
        _ partition: TopicPartition, from source: OpenedDirectory, to target: OpenedDirectory
    ) {
        let entry = source.checkpoints[partition]
        if target.checkpoints[partition].recoveryPoint == nil {
            target.checkpoints.update(partition) { $0 = entry }
        }
        source.checkpoints.remove(partition)
    }

    private func removeIfVacated(_ log: FoundLog, beside twins: [FoundLog]) -> Bool {
        guard twins.count > 1, log.partition.isRepairable, isVacated(log), !twins.allSatisfy(isVacated) else {
            return false
        }
        store.logger.log(
            .warn, "folder without segments removed: another log directory has the log",
            [LogField("path", log.path)])
        store.removeDirectory(log.path, of: log.opened.directory, because: .leftover)
        return true
    }

    private func isVacated(_ log: FoundLog) -> Bool {
        let entries = try? log.opened.directory.fileSystem.contents(ofDirectory: log.path)
        return entries?.allSatisfy { !$0.name.contains(".log") } ?? false
    }
}

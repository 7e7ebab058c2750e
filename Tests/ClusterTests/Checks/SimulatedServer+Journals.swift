import RecordFormat
import SimulationKit
import SystemIO

@testable import LogStorage

extension SimulatedServer {
    /// Looks at the journals that the last process has left. They are replayed side by side, so the entries
    /// of a log must be in only one of them. Other replicas would usually hide the damage.
    /// - Returns: what is wrong.
    func checkJournals(_ fileSystem: any FileSystem) -> String? {
        guard laneCount > 1, isIntact else { return nil }
        var seen: Set<String> = []
        for path in disk.allPaths where LogLayout.isJournal(String(path.split(separator: "/").last ?? "")) {
            guard let contents = try? JournalContents(reading: try fileSystem.open(path, .read)) else {
                continue
            }
            let logs = contents.replayedEntries { _ in }
            for entry in logs.compactMap(\.last) {
                let log = "\(LogLayout.parent(of: path))/\(entry.partition)"
                if !seen.insert(log).inserted { return "b\(id): \(log) has entries in two journals" }
            }
        }
        return nil
    }
}

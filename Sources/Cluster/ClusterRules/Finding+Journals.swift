extension Finding.Code {
    public static let journalVolumeFails = Self("journal-volume-fails")
    public static let journalLeftOver = Self("journal-left-over")
    public static let journalSharesDisk = Self("journal-shares-disk")
}

/// Findings about the volume of `dmq.journal.dir`.
extension Finding {
    /// The volume fails, hangs or is full. Acknowledged records are as safe as before.
    public static func ofJournalVolume(_ path: String, node: Int32, reason: String) -> Finding {
        Finding(
            .journalVolumeFails, .atRisk, .disk,
            "node \(node) cannot use its journal volume \(path), so small writes are slower: \(reason)",
            remedy: "repair the volume, which the node tries again by itself; or restart the node in order "
                + "without dmq.journal.dir", nodes: [node])
    }

    /// The volume has journals that no log directory of the node refers to; nil if it has none.
    public static func ofLeftOverJournals(_ paths: [String], node: Int32) -> Finding? {
        guard !paths.isEmpty else { return nil }
        return Finding(
            .journalLeftOver, .advice, .disk,
            "the journal volume of node \(node) has journals that the node does not use, and that may have "
                + "the last records of another log directory: \(shortList(paths, limit: 3))",
            remedy: "attach the volume to the node that it belongs to, or remove these files if no node "
                + "needs them", nodes: [node])
    }

    /// The journals lie on the device of log directories or of the root directory; nil if they do not.
    public static func ofSharedJournalDevice(
        _ path: String, node: Int32, directories: [String], isOnRoot: Bool
    ) -> Finding? {
        guard !directories.isEmpty || isOnRoot else { return nil }
        return Finding(
            .journalSharesDisk, .advice, .disk,
            "the journal directory \(path) of node \(node) is on the same file system as "
                + (directories.isEmpty ? "the root directory" : shortList(directories, limit: 3)),
            remedy: "stop the node in order, and mount a volume there or remove dmq.journal.dir",
            nodes: [node])
    }
}

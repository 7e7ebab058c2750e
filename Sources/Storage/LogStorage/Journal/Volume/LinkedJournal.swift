internal import Base
internal import SystemIO

/// Looks at a start for the journal to which a `JournalLink` leads: where it was created, and in the folder
/// that is configured now, because the volume may be mounted elsewhere.
struct LinkedJournal {
    /// The log directory must not be used without its journal, unless an operator accepts the loss.
    struct Missing: Error {
        let name: String
        let reason: String
    }

    /// The latest state of the journal that was found, with its path.
    private(set) var found: (path: String, contents: JournalContents)?
    /// Why the journal cannot be replayed; nil if it can.
    private(set) var defect: String?
    /// Whether the log directory may be a copy, whose original still needs the journal.
    let isOfOtherDirectory: Bool

    /// - Parameter link: nil if it is damaged. Then only the random name identifies the journal.
    init(_ link: JournalLink?, named name: String, of directory: LogDirectory) {
        isOfOtherDirectory = link?.directoryPath != directory.path
        var paths = [link?.journalPath].compactMap { $0 }
        if let folder = directory.journalFolder, case let path = LogLayout.path(folder.path, name),
            !paths.contains(path)
        {
            paths.append(path)
        }
        var reasons = link == nil ? ["the link \(LogLayout.path(directory.path, name)) is damaged"] : []
        for path in paths {
            if let reason = consider(path, link, directory.fileSystem) { reasons.append(reason) }
        }
        guard let found else {
            defect = reasons.joined(separator: ", and ")
            return
        }
        let mark = link?.mark ?? JournalLink.Mark()
        defect = mark.lack(of: found.contents, at: found.path)
        if defect == nil, mark.syncedSequence > 0, found.contents.firstLiveSequence > mark.syncedSequence {
            defect = "\(directory.path) is older than \(found.path), which has dropped records since"
        }
        self.found?.contents.expectDurable(through: mark.durableSequence)
    }

    /// - Returns: why the file at `path` is not the journal.
    private mutating func consider(_ path: String, _ link: JournalLink?, _ fileSystem: any FileSystem)
        -> String?
    {
        do {
            if try fileSystem.attributes(of: path) == nil { return "\(path) is missing" }
            if fileSystem.isLocked(LogLayout.path(LogLayout.parent(of: path), LogLayout.lockFile)) {
                return "a running node uses \(path), so this log directory is a copy of that node's"
            }
            let contents = try JournalContents(reading: fileSystem.open(path, .read), keepsBytes: false)
            if let reason = JournalLink.mismatch(of: contents, at: path, salt: link?.salt) { return reason }
            if found.map({ contents.lastSequence > $0.contents.lastSequence }) ?? true {
                found = (path, contents)
            }
            return nil
        } catch {
            return "\(error)"
        }
    }
}

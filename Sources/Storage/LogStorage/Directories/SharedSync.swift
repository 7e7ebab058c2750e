internal import SystemIO

/// Makes the small files of many logs durable together, when a lane closes them.
///
/// Each log would otherwise wait for seven syncs, so a node with 50,000 would take minutes to stop. Records
/// are still synced in their own files. All else is derived from them, and no checkpoint relies on it before
/// `perform` has returned.
final class SharedSync {
    private let directory: LogDirectory
    private var replacedPaths: [String] = []

    init(of directory: LogDirectory) { self.directory = directory }

    /// As `AtomicFile.replace`, but the file changes in `perform`.
    func replace(_ path: String, with bytes: [UInt8]) throws(IOError) {
        _ = try AtomicFile.prepare(path, with: bytes, directory.fileSystem)
        replacedPaths.append(path)
    }

    func perform() throws(LogError) {
        try directory.checkOnline()
        try directory.writing {
            let fileSystem = directory.fileSystem
            try fileSystem.syncVolume(at: directory.path)
            for path in replacedPaths { try AtomicFile.install(path, fileSystem) }
            if !replacedPaths.isEmpty { try fileSystem.syncVolume(at: directory.path) }
        }
    }
}

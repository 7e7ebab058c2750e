internal import Base
internal import LogStorage
internal import RecordFormat
internal import SystemIO

/// The folders with the records that recovery has taken out of a log as a loss. The end of a folder's name is
/// its state, so each change is atomic, and a loss is reported after any crash.
///
/// | suffix | state |
/// | --- | --- |
/// | `-stray` | made by the engine, and not yet taken over |
/// | `-lost` | the log cannot be opened |
/// | `-accepted` | the log goes on |
struct LossFolders: Sendable {
    let path: String
    let fileSystem: any FileSystem

    private static let (stray, lost, accepted) = ("-stray", "-lost", "-accepted")
    /// Three lines: the damaged file, from the log's folder on; the position; the reason.
    private static let noteName = "damage.txt"
    private static let largestNoteByteCount = 64 << 10

    /// Takes the losses over from the engine, also those of a recovery that a crash has interrupted.
    /// - Parameter cut: the damage at which this recovery has ended the log.
    func keep(from directory: LogDirectory, cut: LogDamage?) throws {
        let folders = directory.strays.list().filter(\.isLoss).map(\.path)
        if let cut, let newest = folders.last {
            let file = String(decoding: cut.path.utf8.dropFirst(path.utf8.count + 1), as: UTF8.self)
            // Without the note, as on a full disk, the error names the folder.
            try? AtomicFile.replace(
                LogLayout.path(newest, Self.noteName),
                with: Array("\(file)\n\(cut.position)\n\(cut.reason)\n".utf8), fileSystem)
        }
        try rename(folders, from: Self.stray, to: Self.lost)
    }

    func refuseUnaccepted() throws {
        let folders = try unaccepted()
        guard let first = folders.first else { return }
        throw folders.lazy.compactMap(notedLoss).first
            ?? DurableLogError.recordsLost(
                path: first, position: 0, reason: "recovery has taken them out of the log")
    }

    /// - Returns: the new paths of the folders.
    func accept() throws -> [String] {
        guard try fileSystem.attributes(of: path) != nil, try !unaccepted().isEmpty else { return [] }
        let lock: any DirectoryLock
        do throws(IOError) {
            lock = try fileSystem.lock(LogLayout.path(path, LogLayout.lockFile))
        } catch {
            throw error.errno == .busy ? DurableLogError.inUse(path: path) : DurableLogError(error)
        }
        defer { withExtendedLifetime(lock) {} }
        return try rename(unaccepted(), from: Self.lost, to: Self.accepted)
    }

    private func unaccepted() throws(IOError) -> [String] {
        try fileSystem.contents(ofDirectory: path).map(\.name).filter { name in
            name.hasSuffix(Self.lost)
                && LogLayout.parse(directoryName: name.dropLast(Self.lost.count) + Self.stray) != nil
        }
        .sorted().map { LogLayout.path(path, $0) }
    }

    private func notedLoss(in folder: String) -> DurableLogError? {
        let bytes = try? AtomicFile.read(
            LogLayout.path(folder, Self.noteName), maximumByteCount: Self.largestNoteByteCount, fileSystem)
        let lines = (bytes ?? []).split(separator: UInt8(ascii: "\n")).map {
            String(decoding: $0, as: UTF8.self)
        }
        guard lines.count >= 3, let position = Int64(lines[1]) else { return nil }
        return .recordsLost(path: LogLayout.path(path, lines[0]), position: position, reason: lines[2])
    }

    @discardableResult
    private func rename(_ folders: [String], from old: String, to new: String) throws(IOError) -> [String] {
        if folders.isEmpty { return [] }
        let names = try fileSystem.openDirectory(path)
        let targets = folders.map { String($0.dropLast(old.count)) + new }
        for (folder, target) in zip(folders, targets) { try fileSystem.rename(folder, to: target) }
        try names.sync()
        return targets
    }
}

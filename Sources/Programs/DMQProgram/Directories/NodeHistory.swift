import Broker
internal import CommandSupport
import SystemIO

/// What a node's directories say about its earlier starts.
struct NodeHistory {
    /// Absolute paths of the log directories and of `metadata.log.dir`.
    let paths: [String]

    /// A file in the directories of a node that applies mounted settings. Releases before 0.5.0 ran
    /// beside such files, whose node ID or directories may not fit their data.
    private static let markerName = ".dmq_mountedsettings"

    /// Whether dmq has run on the directories. A node that takes over those of Kafka is new.
    var hasRun: Bool {
        paths.contains { DirectoryFormat.hasMetadata($0, PosixFileSystem()) }
            && paths.contains(where: Self.wasOpened)
            || hasFile(".dmq_brokerepoch")
    }

    /// The same, but also true if this user may not look into the directories.
    var mayHaveRun: Bool {
        do {
            for path in paths { _ = try PosixFileSystem().attributes(of: path + "/.lock") }
        } catch {
            return true
        }
        return hasRun
    }

    var appliesMountedSettings: Bool { hasFile(Self.markerName) || !hasRun }

    private func hasFile(_ name: String) -> Bool { paths.contains { ImageVariables.exists("\($0)/\(name)") } }

    /// Every release writes its process ID into the lock file, which Kafka leaves empty.
    static func wasOpened(_ path: String) -> Bool {
        let lock = try? PosixFileSystem().attributes(of: path + "/.lock")
        return lock?.byteCount ?? 0 > 0 || ImageVariables.exists(path + "/.dmq_inventory")
    }

    /// Marks the directories that are formatted, so that later starts apply mounted settings too. On return
    /// one of them has a synced marker; the disks of the others may have failed.
    func noteMountedSettings() throws {
        var failure: (any Error)?
        for path in paths where DirectoryFormat.exists(path, PosixFileSystem()) {
            let marker = "\(path)/\(Self.markerName)"
            do {
                if !ImageVariables.exists(marker) {
                    try SmallFile.write(marker, Array("1\n".utf8), isPrivate: true)
                }
            } catch {
                failure = error
            }
        }
        if let failure, !hasFile(Self.markerName) { throw failure }
    }
}

import Base
internal import ClusterTools
import SystemIO

/// Reads and replaces the file of profiles. Readers need no lock, because a change is one rename.
package enum ProfileStore {
    /// A writer holds the lock for two syncs. One that holds it for half a minute has been stopped.
    private static let lockAttempts = 1500
    private static let lockPauseMilliseconds: Int64 = 20

    /// Nil without a home directory. The XDG specification says to ignore a relative path.
    private static var directory: String? {
        let bases = [
            ClusterChoice.environment("XDG_CONFIG_HOME"),
            ClusterChoice.environment("HOME").map { $0 + "/.config" },
        ]
        return bases.compactMap { $0 }.first { $0.hasPrefix("/") }.map { $0 + "/dmq" }
    }

    /// There are no profiles if there is no file, or if its directory is closed to this user, as the home
    /// directory of a container's user often is.
    package static func read() throws -> ProfileFile {
        guard let path = directory.map({ $0 + "/profiles" }) else { return ProfileFile() }
        do throws(IOError) {
            if try PosixFileSystem().attributes(of: path) == nil { return ProfileFile() }
        } catch {
            if error.errno == .accessDenied { return ProfileFile() }
            throw error
        }
        if PosixFileSystem.isReadableByOthers(path) {
            Terminal.complain("warning: other users can read your profiles; run chmod 600 \(path)")
        }
        return try ProfileFile(parsing: try SmallFile.read(path), path: path)
    }

    /// Changes the file under a lock. When this returns the change is synced. A file that cannot be read
    /// completely stays as it is.
    package static func change(_ body: (inout ProfileFile) throws -> Void) throws {
        guard let directory else {
            throw CommandFailure(
                "there is no place for profiles; set HOME or XDG_CONFIG_HOME to an absolute path")
        }
        let files = PosixFileSystem()
        if try files.attributes(of: directory) == nil {
            try files.createDirectory(directory)
            // The directory above may be new as well.
            for parent in ["/..", "/../.."] { try? files.syncDirectory(directory + parent) }
        }
        // A link, as into a repository of dotfiles, stays a link.
        let path = PosixFileSystem.resolvedPath(directory + "/profiles") ?? directory + "/profiles"
        let lock = try lock(path + ".lock")
        defer { withExtendedLifetime(lock) {} }
        var file = ProfileFile()
        if let kind = try files.attributes(of: path)?.kind {
            guard kind == .regular else { throw CommandFailure("\(path) is not a regular file") }
            file = try ProfileFile(parsing: try SmallFile.read(path), path: path)
        } else if PosixFileSystem.isLink(path) {
            throw CommandFailure("\(path) is a link to a missing file; restore that, or remove the link")
        }
        try body(&file)
        let bytes = file.bytes
        if bytes.count > SmallFile.maximumByteCount {
            throw CommandFailure("\(path) would be too large; name certificates by their paths")
        }
        try SmallFile.write(path, bytes, isPrivate: true)
    }

    private static func lock(_ path: String) throws(IOError) -> any DirectoryLock {
        for _ in 1..<lockAttempts {
            do {
                return try PosixFileSystem().lock(path)
            } catch {
                guard error.errno == .busy else { throw error }
                Pause().wait(nanoseconds: UInt64.nanoseconds(milliseconds: lockPauseMilliseconds))
            }
        }
        return try PosixFileSystem().lock(path)
    }
}

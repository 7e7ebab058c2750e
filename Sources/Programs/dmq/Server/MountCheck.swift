internal import AdminCommands
import Broker
internal import ClusterTools
internal import FoundationEssentials
import SystemIO

/// Keeps a node from formatting the mount point of a disk that is not mounted. It would look like a new disk
/// to the cluster, and fill the root file system with copies of its replicas.
enum MountCheck {
    /// - Throws: if a log directory is empty, and `/etc/fstab` has a file system for it that is not mounted.
    static func run(_ configuration: BrokerConfiguration) throws {
        let empty = configuration.directoryPaths.filter { !DirectoryFormat.exists($0, PosixFileSystem()) }
        guard !empty.isEmpty, let table = text("/etc/fstab"), let mounted = text("/proc/self/mounts") else {
            return
        }
        for path in empty {
            guard let point = missingMount(of: path, table: table, mounted: mounted) else { continue }
            // The kernel lists mount points without symbolic links, such as /mnt on systems with OSTree.
            let resolved = URL(fileURLWithPath: point).resolvingSymlinksInPath().path
            if mountPoints(mounted).contains(resolved.split(separator: "/")) { continue }
            throw CommandFailure(
                "log directory \(path) is empty, and \(point) of /etc/fstab is not mounted; mount it, or "
                    + "run dmq cluster format to use the directory as it is")
        }
    }

    /// The mount point above `path` that `table` lists and `mounted` does not. Both have the format of fstab.
    static func missingMount(of path: String, table: String, mounted: String) -> String? {
        let folder: [Substring] = path.split(separator: "/").map { $0.replacing(" ", with: "\\040") }
        let present = mountPoints(mounted)
        let missing = mountPoints(table).first {
            !$0.isEmpty && folder.starts(with: $0) && !present.contains($0)
        }
        return missing.map { "/" + $0.joined(separator: "/") }
    }

    /// The components of each mount point.
    private static func mountPoints(_ table: String) -> [[Substring]] {
        table.split(separator: "\n").compactMap { line in
            let fields = line.split(whereSeparator: \.isWhitespace)
            guard fields.count >= 2, !fields[0].hasPrefix("#"), fields[1].hasPrefix("/") else { return nil }
            return fields[1].split(separator: "/")
        }
    }

    private static func text(_ path: String) -> String? {
        (try? SmallFile.read(path)).map { String(decoding: $0, as: UTF8.self) }
    }
}

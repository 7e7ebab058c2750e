import Broker
internal import ClusterTools
internal import FoundationEssentials
import SystemIO

/// Keeps a node from formatting the mount point of a disk that is not mounted. It would look like a new disk
/// to the cluster, and fill the root file system with copies of its replicas.
enum MountCheck {
    /// - Throws: if a log directory is empty, and `/etc/fstab` has a file system for it that is not mounted.
    static func run(_ configuration: BrokerConfiguration) throws {
        let empty = configuration.allDirectoryPaths.filter { !DirectoryFormat.exists($0, PosixFileSystem()) }
        guard !empty.isEmpty, let table = MountTable(path: "/etc/fstab"), let mounted = MountTable.current
        else {
            return
        }
        for path in empty {
            guard let point = missingMount(of: path, table: table, mounted: mounted) else { continue }
            // The kernel lists mount points without symbolic links, such as /mnt on systems with OSTree.
            let resolved = URL(fileURLWithPath: point).resolvingSymlinksInPath().path
            if mounted.points.contains(resolved) { continue }
            throw CommandFailure(
                "log directory \(path) is empty, and \(point) of /etc/fstab is not mounted; mount it, or "
                    + "run dmq cluster format to use the directory as it is")
        }
    }

    /// The mount point above `path` that `table` lists and `mounted` does not.
    static func missingMount(of path: String, table: MountTable, mounted: MountTable) -> String? {
        table.points(above: path).first { !mounted.points.contains($0) }
    }
}

internal import LogStorage
internal import RaftController
internal import RecordFormat
public import Settings
public import SystemIO

/// The directory of the metadata log (`metadata.log.dir`).
extension BrokerConfiguration {
    /// The directory of the metadata log, if it is none of `log.dirs`.
    public var metadataOnlyPath: String? {
        metadataDirectoryPath.flatMap { directoryPaths.contains($0) ? nil : $0 }
    }

    /// `log.dirs`, followed by `metadataOnlyPath`.
    public var allDirectoryPaths: [String] { directoryPaths + [metadataOnlyPath].compactMap { $0 } }

    /// All directories in which the node writes.
    public var storagePaths: [String] { allDirectoryPaths + [journalPath].compactMap(\.self) }

    /// Applies `metadata.log.dir`, unless another log directory has the metadata log. Releases before 0.5.0
    /// kept it in `log.dirs` despite the setting, and the node's partitions belong to that log.
    /// - Parameter path: the value of the setting as an absolute path.
    public mutating func placeMetadata(in path: String, _ fileSystem: any FileSystem) throws(SettingError) {
        let wanted = directoryPaths.first { Self.isSame($0, path, fileSystem) } ?? path
        let holder = directoryPaths.first { Self.hasMetadataRecords($0, fileSystem) }
        metadataDirectoryPath = holder ?? wanted
        if let holder, holder != wanted {
            let other = Self.hasMetadataRecords(wanted, fileSystem) ? ", and that in \(path) is not used" : ""
            unmetSafeguards.append(
                "metadata.log.dir has no effect: the metadata log is in \(holder)\(other); remove the setting"
            )
        }
        if metadataOnlyPath != nil,
            let partition = try? MetadataLog.anyPartition(in: path, besides: directoryPaths, fileSystem)
        {
            throw .conflict("metadata.log.dir has partitions, such as \(partition); add it to log.dirs")
        }
    }

    /// Whether two paths lead to one directory, by their spelling or through a link or a second mount.
    public static func isSame(_ one: String, _ other: String, _ fileSystem: any FileSystem) -> Bool {
        if one.split(separator: "/") == other.split(separator: "/") { return true }
        let ids: [DirectoryID?] = [one, other].map {
            (try? MetaProperties.read(LogLayout.path($0, LogLayout.metaProperties), fileSystem))?.directoryID
        }
        return ids[0] != nil && ids[0] == ids[1]
            && DirectoryFormat.hasMetadata(one, fileSystem) == DirectoryFormat.hasMetadata(other, fileSystem)
    }

    /// A start without the setting leaves an empty log in `log.dirs`, which must not hide the real one.
    private static func hasMetadataRecords(_ path: String, _ fileSystem: any FileSystem) -> Bool {
        guard DirectoryFormat.hasMetadata(path, fileSystem) else { return false }
        let folder = LogLayout.path(path, "\(MetadataLog.partition)")
        guard let entries = try? fileSystem.contents(ofDirectory: folder) else { return true }
        return entries.contains { entry in
            (entry.name.hasSuffix(".log") || entry.name.hasSuffix(".checkpoint"))
                && (try? fileSystem.attributes(of: LogLayout.path(folder, entry.name)))?.byteCount != 0
        }
    }
}

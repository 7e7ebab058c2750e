import Base
import Broker
import Settings
import SystemIO

/// The entries of `log.dirs` as absolute paths.
///
/// An empty entry, as in `/a,`, names nothing. Releases up to 0.5.0 took it for the working directory, so
/// that is still opened if it is a log directory.
struct DirectoryList {
    private(set) var paths: [String]
    /// The working directory, if only an empty entry has brought it into `paths`.
    private(set) var unnamedPath: String?

    init(_ settings: SettingValues) {
        let entries = settings.logDirectoryPaths
        paths = entries.filter { !$0.isEmpty }.map(DataPlaces.absolute)
        guard let position = entries.firstIndex(where: \.isEmpty) else { return }
        let (working, files) = (DataPlaces.absolute("."), PosixFileSystem())
        guard DataPlaces.hasData(working) || DirectoryFormat.hasInventory(working, files),
            !paths.contains(where: { BrokerConfiguration.isSame($0, working, files) })
        else { return }
        paths.insert(working, at: position)
        unnamedPath = working
    }

    static func warning(unnamedPath path: String) -> String {
        "log.dirs has an empty entry, for which an earlier release has used the working directory; its data "
            + "are served, but it gets no new partitions. Replace the empty entry by \(path)"
    }
}

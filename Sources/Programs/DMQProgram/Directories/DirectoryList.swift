import Base
import Broker
import Settings
import SystemIO

/// The entries of `log.dirs` as absolute paths.
///
/// An empty entry, as in `/a,`, names nothing. Releases up to 0.5.0 took it for the working directory, so a
/// node does not start while that may have its records.
struct DirectoryList {
    let paths: [String]
    /// The working directory, if it is a log directory that only an empty entry stands for.
    private(set) var unnamedPath: String?

    init(_ settings: SettingValues) {
        let entries = settings.logDirectoryPaths
        paths = entries.filter { !$0.isEmpty }.map(DataPlaces.absolute)
        guard entries.contains(where: \.isEmpty) else { return }
        let (working, files) = (DataPlaces.absolute("."), PosixFileSystem())
        guard DataPlaces.hasData(working) || DirectoryFormat.hasInventory(working, files),
            !paths.contains(where: { BrokerConfiguration.isSame($0, working, files) })
        else { return }
        unnamedPath = working
    }

    /// - Throws: if a start would leave the records in the working directory behind.
    func check() throws(SettingErrors) {
        guard let unnamedPath else { return }
        let text =
            "log.dirs has an empty entry, for which an earlier release has stored data in the working "
            + "directory; replace the empty entry by \(unnamedPath)"
        throw SettingErrors(errors: [.conflict(text)])
    }
}

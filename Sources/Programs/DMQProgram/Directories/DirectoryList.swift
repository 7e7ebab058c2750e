import Base
import Broker
import Settings
import SystemIO

/// The entries of `log.dirs`, and `metadata.log.dir`, as absolute paths.
///
/// An empty entry, as in `/a,`, names nothing. Releases up to 0.5.0 took it for the working directory, so a
/// node does not start while that may have its records.
struct DirectoryList {
    let paths: [String]
    let metadataPath: String?
    /// The working directory, if it is a log directory that only an empty entry stands for.
    private(set) var unnamedPath: String?

    init(_ settings: SettingValues) {
        let entries = settings.logDirectoryPaths
        paths = entries.filter { !$0.isEmpty }.map(DataPlaces.absolute)
        metadataPath = settings[BrokerSettings.metadataLogDirectory].flatMap {
            $0.isEmpty ? nil : DataPlaces.absolute($0)
        }
        guard entries.contains(where: \.isEmpty) else { return }
        let (working, files) = (DataPlaces.absolute("."), PosixFileSystem())
        let named = paths + [metadataPath].compactMap { $0 }
        guard DataPlaces.hasData(working) || DirectoryFormat.hasInventory(working, files),
            !named.contains(where: { BrokerConfiguration.isSame($0, working, files) })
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

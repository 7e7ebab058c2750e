internal import Settings

extension BrokerConfiguration {
    /// Stands for all log directories.
    private static let all = "*"

    /// The first entry for `cordoned.log.dirs` that names no log directory.
    func unknownDirectory(among named: [String]) -> String? {
        let known = [Self.all] + directoryPaths + settings.logDirectoryPaths
        return named.first { !$0.isEmpty && !known.contains($0) }
    }

    /// The log directories that take no new replicas, as the settings say now (KIP-1066). They are named as
    /// in `log.dirs`, or by their whole paths.
    func cordonedPaths(_ settings: SettingValues) -> Set<String> {
        let named = settings[BrokerSettings.cordonedDirectories]
        if named.contains(Self.all) { return Set(directoryPaths) }
        let entries = settings.logDirectoryPaths.filter { !$0.isEmpty }
        let byEntry = zip(entries, directoryPaths).filter { named.contains($0.0) }.map(\.1)
        return Set(byEntry + directoryPaths.filter { named.contains($0) })
    }
}

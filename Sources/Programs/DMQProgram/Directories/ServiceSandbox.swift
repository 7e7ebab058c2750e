import SystemIO

/// The places that the package's unit of systemd keeps from its service. A shell sees all of them.
enum ServiceSandbox {
    private static let unitPath = "/lib/systemd/system/dmq.service"
    private static let settingsPath = "/etc/dmq/server.properties"
    private static let changedUnitPaths = [
        "/etc/systemd/system/dmq.service.d", "/etc/systemd/system/dmq.service",
    ]

    private static let limits: [(folders: [String], effect: String, setting: String)] = [
        (["/home", "/root", "/run/user"], "cannot see", "ProtectHome"),
        (["/usr", "/boot", "/efi", "/etc"], "cannot write", "ProtectSystem"),
        (["/tmp", "/var/tmp"], "loses at each stop what it writes to", "PrivateTmp"),
    ]

    /// Whether these settings are those of the package's service, and its unit is as it was installed.
    static func confines(settingsAt path: String?) -> Bool {
        path.map(DataPlaces.absolute) == settingsPath && ImageVariables.exists(unitPath)
            && !changedUnitPaths.contains(where: ImageVariables.exists)
    }

    /// Why the service cannot keep data at `path`; nil if it can.
    static func obstacle(to path: String) -> String? {
        let resolved = DataPlaces.resolved(path)
        for (folders, effect, setting) in limits {
            guard let folder = folders.first(where: { MountTable.isPath(resolved, in: $0) }) else { continue }
            return "the service \(effect) \(folder), and so cannot use \(path); choose a place such as "
                + "/var/lib/dmq, or set \(setting)=false with: systemctl edit dmq"
        }
        return nil
    }

    /// Like `obstacle`, within a service, whose unit may have been changed.
    static func presentObstacles(to paths: [String]) -> [String] {
        let (mounts, temporary) = (MountTable.current, MountTable.temporaryPoints)
        return paths.compactMap { path in
            guard let mount = mounts?.mount(of: DataPlaces.resolved(path)) else { return nil }
            // systemd hides a folder below a read-only mount.
            return mount.isReadOnly || temporary.contains(mount.point) ? obstacle(to: path) : nil
        }
    }
}

internal import AdminCommands
import Settings
import SystemIO

/// Settings and scripts at the paths of Kafka's images.
enum ImageFiles {
    /// The image has copies of this file wherever Kafka's images have a `server.properties`.
    private static let samplePath = "/usr/share/dmq/sample.properties"
    private static let settingsPaths =
        [
            "/mnt/shared/config", "/bitnami/kafka/config", "/opt/bitnami/kafka/config", "/opt/kafka/config",
            "/opt/kafka/config/kraft", "/etc/kafka", "/etc/kafka/docker", "/etc/kafka/kraft",
        ].map { $0 + "/server.properties" } + ["/etc/kafka/kafka.properties"]
    private static let scriptFolders = [
        "/etc/confluent/docker", "/etc/kafka/docker", "/opt/bitnami/scripts", "/docker-entrypoint-initdb.d",
    ]

    /// The lines of a settings file that apply. Start scripts edit the sample, whose untouched lines must
    /// neither overrule variables nor move the data. Those lines become empty, so line numbers stay.
    /// - Parameter onlyEdits: whether all untouched lines are left out, and not only `log.dirs`.
    static func effective(_ file: [UInt8], onlyEdits: Bool) -> [UInt8] {
        let lineEnd = UInt8(ascii: "\n")
        let lines = file.split(separator: lineEnd, omittingEmptySubsequences: false)
        guard let sample = try? SmallFile.read(samplePath).split(separator: lineEnd),
            lines.first == sample.first
        else { return file }
        var untouched = Set(
            sample.filter { onlyEdits || $0.starts(with: BrokerSettings.logDirectories.name.utf8) })
        // A script may append a line that the sample has too, which then counts.
        return Array(lines.map { untouched.remove($0) == nil ? $0 : [] }.joined(separator: [lineEnd]))
    }

    /// Names the files that Kafka's images would use. They may have a node's access control or directories.
    /// - Parameter config: the path of `--config`.
    static func warnings(beside config: String?) -> [String] {
        let unread = settingsPaths.filter { path in
            guard path != config, ImageVariables.exists(path) else { return false }
            guard let file = try? SmallFile.read(path) else { return true }
            return effective(file, onlyEdits: true).contains { $0 > UInt8(ascii: " ") }
        }
        let scripts = (MountTable.current?.points ?? []).filter { point in
            !settingsPaths.contains(point) && scriptFolders.contains { point.hasPrefix($0) }
        }
        return unread.map { "\($0) is not read; use the command: server --config \($0)" }
            + scripts.map { "\($0) runs only if the container's command calls it" }
    }
}

import Base
import Broker
import Settings
import SystemIO

/// Finds the data of a node whose settings name no log directory, and keeps a node from starting empty beside
/// its data. docs/reference/containers.md lists the rules.
struct DataPlaces {
    /// The log directory of one of Kafka's images, and where its users mount a volume.
    private struct ImagePlace {
        let path: String
        let mountPoints: [String]

        init(_ path: String, or parents: String...) {
            self.path = path
            mountPoints = [path] + parents
        }
    }

    private static let bitnami = ImagePlace("/bitnami/kafka/data", or: "/bitnami/kafka", "/bitnami")
    private static let imagePlaces = [
        ImagePlace("/var/lib/kafka/data", or: "/var/lib/kafka"), bitnami,
        ImagePlace("/tmp/kraft-combined-logs"), ImagePlace("/tmp/kafka-logs"),
    ]
    private static let imageDirectory = "/var/lib/dmq"
    private static let choice = "choose one with --data-dir or DMQ_LOG_DIRS"

    /// `--default-data-dir`, or else the default of `log.dir`.
    private let usual: String
    /// The place that wins if several have data. It must not change between releases.
    private let preferred: String
    /// The places of Kafka's images that are in a volume.
    private let volumes: [String]
    private let mounts: MountTable?
    private let isInImage = ImageVariables.isInImage

    /// - Parameter isBitnami: whether the node has variables for Bitnami's image.
    init(defaultDirectory: String?, isBitnami: Bool) {
        usual = defaultDirectory ?? SettingValues().logDirectoryPaths[0]
        preferred = isBitnami && ImageVariables.exists("/bitnami") ? Self.bitnami.path : usual
        mounts = ImageVariables.isInImage || defaultDirectory != nil ? MountTable.current : nil
        var points = mounts?.points ?? []
        // A volume at Kafka's paths wins over the image's own, unless only the latter keeps its files.
        if ImageVariables.isInImage, points.contains(Self.imageDirectory) {
            let temporary = MountTable.temporaryPoints
            if !temporary.contains(Self.imageDirectory) { points.removeAll(where: temporary.contains) }
        }
        volumes = Self.imagePlaces.filter { $0.mountPoints.contains { points.contains($0) } }.map(\.path)
    }

    /// Whether `--default-data-dir` is the user's, and not that of the image's command.
    private var isOwnChoice: Bool {
        ![Self.imageDirectory, SettingValues().logDirectoryPaths[0]].contains(usual)
    }

    /// The log directory of a node whose settings name none.
    /// - Parameter metadata: `metadata.log.dir`, which is no second node beside another place with data.
    func choose(metadata: String?) throws(SettingError) -> String {
        var found = placesWithData()
        let others = found.filter { $0.split(separator: "/") != metadata?.split(separator: "/") }
        if !others.isEmpty { found = others }
        if Self.hasData(preferred), others.isEmpty || Self.absolute(preferred) != metadata {
            return preferred
        }
        if found.isEmpty {
            return !isInImage || isOwnChoice || volumes.contains(preferred)
                ? preferred : volumes.first ?? unclutteredPlace()
        }
        // Outside the image, a log directory that the node was not given may belong to another broker.
        if isInImage, found.count == 1 { return found[0] }
        throw .conflict(
            "\(Self.absolute(preferred)) has no data, but there is a log directory in "
                + "\(found.joined(separator: " and in ")); \(Self.choice)")
    }

    /// The image's default directory is its working directory too. Start scripts leave files there, such as
    /// `zookeeper.properties`, and folders, beside which no log directory may be formatted.
    private func unclutteredPlace() -> String {
        let name = SettingValues().logDirectoryPaths[0]
        let all =
            usual == Self.imageDirectory ? (try? PosixFileSystem().contents(ofDirectory: usual)) ?? [] : []
        let others = all.filter { !$0.name.hasPrefix(".") && ![name, "lost+found"].contains($0.name) }
        // The remains of a node must stop the start instead. Partition folders have a number.
        let hasRemains =
            others.contains { $0.kind == .directory && $0.name.contains(where: \.isNumber) }
            || all.contains { $0.name.hasPrefix(".dmq") }
        return others.isEmpty || hasRemains ? usual : "\(usual)/\(name)"
    }

    /// Refuses log directories that would hide data, and volumes that the node cannot write.
    /// - Parameter variable: the variable or the mounted file that names `paths`, if one does.
    func check(_ paths: [String], namedBy variable: SettingVariable?) throws(SettingError) {
        // A variable that was meant for Kafka must not make a node with data start empty.
        if let variable, variable.convention != .dmq, !paths.contains(where: Self.hasData),
            let other = placesWithData().first
        {
            throw .conflict(
                "\(variable.name) names \(variable.value), which has no data, while \(other) has; "
                    + Self.choice
            )
        }
        // With several directories, the node goes on without one that has failed.
        guard isInImage, paths.count == 1 else { return }
        // The image's folders are open to all, so the owner of existing data decides.
        var parts: [Substring] = paths[0].split(separator: "/") + ["__cluster_metadata-0"]
        var folder: String { "/" + parts.joined(separator: "/") }
        while !parts.isEmpty, !ImageVariables.exists(folder) { parts.removeLast() }
        guard !PosixFileSystem.isWritable(folder), let owner = PosixFileSystem.owner(of: folder) else {
            return
        }
        let own = PosixFileSystem.ownIDs
        // Docker makes the missing folder of a bind mount for root, and a node should not run as root.
        let remedy =
            owner.user == 0
            ? "give the host's folder to that user: chown -R \(own.user):\(own.group) FOLDER"
            : "run the container as its owner, with user: \"\(owner.user):\(owner.group)\" in a compose file"
        throw .conflict(
            "the container's user cannot write \(folder); unless that is mounted read-only, \(remedy)")
    }

    /// A sentence for each path that is not on a local file system.
    static func fileSystemWarnings(_ paths: [String], _ mounts: MountTable?) -> [String] {
        paths.compactMap { path in
            guard let mount = mounts?.mount(of: resolved(path)), mount.isShared else { return nil }
            return "\(path) is on the file system \(mount.type), where syncs, locks and mapped files may "
                + "fail or lose records; use ext4 or XFS, in a container through a named volume"
        }
    }

    /// Refuses a journal inside a log directory, and one that a restart would lose while the logs stay.
    func checkJournal(_ given: String, beside directories: [String]) throws(SettingError) {
        let (path, paths) = (Self.resolved(given), directories.map(Self.resolved))
        // Kafka refuses a log directory with other folders than those of partitions.
        if let outer = paths.first(where: { MountTable.isPath(path, in: $0) }) {
            throw .conflict("dmq.journal.dir lies in the log directory \(outer); choose a path outside of it")
        }
        guard let mounts = MountTable.current else { return }
        let temporary = MountTable.temporaryPoints
        func lasts(_ path: String) -> Bool {
            mounts.point(of: path).map { !temporary.contains($0) } ?? !isInImage
        }
        guard !lasts(path), paths.contains(where: lasts) else { return }
        throw .conflict(
            "dmq.journal.dir \(path) is in memory or in no lasting volume, so a crash would lose "
                + "acknowledged records; mount a volume there, or remove the setting")
    }

    /// The absolute path without symbolic links, as far as it exists.
    static func resolved(_ path: String) -> String {
        var (known, rest) = (absolute(path).split(separator: "/"), [Substring]())
        while true {
            if let real = PosixFileSystem.resolvedPath("/" + known.joined(separator: "/")) {
                return "/" + (real.split(separator: "/") + rest).joined(separator: "/")
            }
            guard let last = known.popLast() else { return path }
            rest.insert(last, at: 0)
        }
    }

    /// A new volume is a copy of the image's folder, which may have an empty mount point in it. That would
    /// keep the volume itself from being formatted. Only an empty folder can be removed.
    func removeEmptyMountPoints(in paths: [String]) {
        guard isInImage else { return }
        let fresh = paths.filter { !Self.hasData($0) }.map { $0.split(separator: "/") }
        for place in Self.imagePlaces where fresh.contains(place.path.split(separator: "/").dropLast()) {
            try? PosixFileSystem().removeDirectory(place.path)
        }
    }

    /// Sentences about unused volumes, unused data, and data outside all volumes.
    /// - Parameter isNamed: whether a setting names the log directories, and so decides between volumes.
    func review(_ paths: [String], isNamed: Bool) -> (warnings: [String], unmetSafeguards: [String]) {
        guard let mounts else { return ([], []) }
        let used = paths.joined(separator: ",")
        let unused = volumes.filter { place in
            let point = mounts.point(of: place) ?? place
            return !paths.contains { mounts.points(above: $0).contains(point) }
        }
        var unserved = unused.map {
            "the volume for \($0) is not used: the data is in \(used). To use it, stop the node, move its "
                + "data there, and set log.dirs (KAFKA_LOG_DIRS) to \($0)"
        }
        guard isInImage else { return (unserved, []) }
        let own = paths.map { $0.split(separator: "/") }
        for path in placesWithData() where !own.contains(path.split(separator: "/")) {
            unserved.append(
                "\(path) has the data of a node too, which is kept but not served; \(Self.choice)")
        }
        let outside = paths.filter { mounts.points(above: $0).isEmpty }.map {
            "\($0) is in no volume, so its records are lost with the container; mount a volume there"
        }
        // A container without any volume is meant to be thrown away.
        let losesData = !outside.isEmpty && (!unused.isEmpty || outside.count < paths.count)
        if losesData { return ([], unserved + outside) }
        return isNamed || isOwnChoice ? (unserved + outside, []) : (outside, unserved)
    }

    /// The log directories that another command or other variables would have used.
    private func placesWithData() -> [String] {
        let name = SettingValues().logDirectoryPaths[0]
        var places = [usual, usual == name ? "." : "\(usual)/\(name)"]
        if isInImage {
            places += [Self.imageDirectory, "\(Self.imageDirectory)/\(name)"] + Self.imagePlaces.map(\.path)
        }
        return Set(places.map(Self.absolute)).sorted().filter(Self.hasData)
    }

    /// A directory that has lost `meta.properties` still counts.
    static func hasData(_ path: String) -> Bool {
        DirectoryFormat.exists(path, PosixFileSystem())
            || DirectoryFormat.hasMetadata(path, PosixFileSystem())
    }

    /// A path from where the program was started, without `.` and `..` at its beginning.
    static func absolute(_ path: String) -> String {
        if path.hasPrefix("/") { return path }
        var rest = path[...]
        var base = Machine.currentDirectory ?? "/"
        while true {
            if rest.hasPrefix("./") {
                rest = rest.dropFirst(2)
            } else if rest.hasPrefix("../") {
                rest = rest.dropFirst(3)
                base = base.lastIndex(of: "/").map { String(base[..<$0]) } ?? base
            } else {
                break
            }
        }
        return rest == "." || rest.isEmpty ? base : "\(base == "/" ? "" : base)/\(rest)"
    }
}

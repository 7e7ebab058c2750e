internal import CommandSupport

/// The mount points of a table in the format of fstab.
struct MountTable {
    /// One line of the table.
    struct Mount {
        /// An absolute path.
        let point: String
        let type: String
        let isReadOnly: Bool

        /// Whether another machine or a program serves the files, as in a folder that a virtual machine
        /// shares with its host.
        var isShared: Bool {
            ["9p", "cifs", "fakeowner", "nfs", "nfs4", "smb3", "vboxsf", "virtiofs"].contains(type)
                || type.hasPrefix("fuse") && type != "fuse.fuse-overlayfs"
        }
    }

    private let mounts: [Mount]

    /// Absolute paths, without the root.
    var points: [String] { mounts.map(\.point).filter { $0 != "/" } }

    /// The file systems that are mounted now.
    static var current: MountTable? { MountTable(path: "/proc/self/mounts") }

    init(_ text: String) {
        mounts = text.split(separator: "\n").compactMap { line in
            let fields = line.split(whereSeparator: \.isWhitespace)
            guard fields.count >= 2, !fields[0].hasPrefix("#"), fields[1].hasPrefix("/") else { return nil }
            let parts = fields[1].replacing("\\040", with: " ").split(separator: "/")
            return Mount(
                point: "/" + parts.joined(separator: "/"), type: String(fields.dropFirst(2).first ?? ""),
                isReadOnly: fields.dropFirst(3).first?.split(separator: ",").contains("ro") == true)
        }
    }

    init?(path: String) {
        guard let bytes = try? SmallFile.read(path) else { return nil }
        self.init(String(decoding: bytes, as: UTF8.self))
    }

    /// The mount points whose files do not outlast the container, pod or service: memory, anonymous volumes,
    /// `emptyDir` and `PrivateTmp`. Only mountinfo has the folder that is mounted, in its fourth field.
    static var temporaryPoints: Set<String> {
        let text = String(decoding: (try? SmallFile.read("/proc/self/mountinfo")) ?? [], as: UTF8.self)
        var points: Set<String> = []
        for fields in text.split(separator: "\n").map({ $0.split(separator: " ") }) where fields.count > 4 {
            let source = fields[3].split(separator: "/")
            let isAnonymous = zip(source, source.dropFirst()).contains { parent, name in
                parent == "volumes" && name.count == 64 && name.allSatisfy(\.isHexDigit)
            }
            let type = fields.drop { $0 != "-" }.dropFirst().first
            // A later mount hides an earlier one.
            points.remove(String(fields[4]))
            let isPrivate = source.contains {
                $0 == "kubernetes.io~empty-dir" || $0.hasPrefix("systemd-private-")
            }
            if isAnonymous || isPrivate || type == "tmpfs" || type == "ramfs" {
                points.insert(String(fields[4]))
            }
        }
        return points
    }

    /// The mount points at `path` and above it.
    func points(above path: String) -> [String] { points.filter { Self.isPath(path, in: $0) } }

    /// The file system that has `path`. Of several at one point, the last hides the others.
    func mount(of path: String) -> Mount? {
        mounts.reversed().filter { Self.isPath(path, in: $0.point) }.max { $0.point.count < $1.point.count }
    }

    /// The point of `mount(of:)`; nil for the root.
    func point(of path: String) -> String? { mount(of: path).flatMap { $0.point == "/" ? nil : $0.point } }

    /// Whether `path` is `folder` or lies below it.
    static func isPath(_ path: String, in folder: String) -> Bool {
        path.split(separator: "/").starts(with: folder.split(separator: "/"))
    }
}

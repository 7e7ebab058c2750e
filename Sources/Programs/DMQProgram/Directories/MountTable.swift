internal import CommandSupport

/// The mount points of a table in the format of fstab.
struct MountTable {
    /// Absolute paths, without the root.
    let points: [String]

    /// The file systems that are mounted now.
    static var current: MountTable? { MountTable(path: "/proc/self/mounts") }

    init(_ text: String) {
        points = text.split(separator: "\n").compactMap { line in
            let fields = line.split(whereSeparator: \.isWhitespace)
            guard fields.count >= 2, !fields[0].hasPrefix("#"), fields[1].hasPrefix("/") else { return nil }
            let parts = fields[1].replacing("\\040", with: " ").split(separator: "/")
            return parts.isEmpty ? nil : "/" + parts.joined(separator: "/")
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

    /// The mount point of the file system that has `path`; nil for the root.
    func point(of path: String) -> String? { points(above: path).max { $0.count < $1.count } }

    /// Whether `path` is `folder` or lies below it.
    static func isPath(_ path: String, in folder: String) -> Bool {
        path.split(separator: "/").starts(with: folder.split(separator: "/"))
    }
}

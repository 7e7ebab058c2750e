import CBaseline

/// A new file system over a limited device, held by a `dmq-bench volume`. It ends with the last reference.
final class LimitedVolume {
    let path: String
    private let child: OpaquePointer

    init(profile: String, fileSystem: String, in directory: WorkDirectory) throws {
        let child = try TestedServer.start([
            String(cString: dmq_own_path()), "volume", "--profile", profile, "--file-system", fileSystem,
            "--directory", directory.path,
        ])
        let line = String(cString: dmq_child_line(child))
        guard line.hasPrefix("/") else {
            let status = dmq_child_wait(child)
            throw BenchmarkError.noVolume(line.isEmpty ? "status \(status)" : line)
        }
        self.child = child
        path = line
    }

    deinit { _ = dmq_child_end(child, 0) }
}

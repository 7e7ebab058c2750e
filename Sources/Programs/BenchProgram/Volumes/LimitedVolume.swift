/// A new file system over a limited device, held by a `dmq-bench volume`. It ends with the last reference.
final class LimitedVolume {
    let path: String
    private let holder: ChildProcess

    init(profile: String, fileSystem: String, in directory: WorkDirectory) throws {
        holder = try ChildProcess([
            ChildProcess.ownProgram, "volume", "--profile", profile, "--file-system", fileSystem,
            "--directory", directory.path,
        ])
        path = holder.readLine()
        guard path.hasPrefix("/") else {
            let status = holder.wait()
            throw BenchmarkError.noVolume(path.isEmpty ? "status \(status)" : path)
        }
    }

    deinit { holder.end(isForced: false) }
}

import CBaseline
import SystemIO

/// A program that a benchmark has started. It is killed with the last reference, or when `dmq-bench` ends.
final class ChildProcess {
    static let ownProgram = String(cString: dmq_own_path())

    let pid: Int32
    /// Nil once it has ended.
    private var handle: OpaquePointer?

    /// - Parameter command: begins with the path of the program.
    init(_ command: [String]) throws {
        handle = dmq_child_start(command.joined(separator: "\n"))
        if handle == nil { throw BenchmarkError.systemCall("cannot start \(command[0])") }
        pid = dmq_child_pid(handle)
    }

    deinit { end(isForced: true) }

    /// Runs a program, which may be one of the search path, and throws unless it succeeds.
    static func run(_ command: [String]) throws {
        let status = try ChildProcess(["/usr/bin/env"] + command).wait()
        guard status == 0 else {
            throw BenchmarkError.broker("\(command.joined(separator: " ")): status \(status)")
        }
    }

    /// The next line that it prints, without its end.
    func readLine() -> String { String(cString: dmq_child_line(handle)) }

    /// The port of the first address at 127.0.0.1 that it prints; -1 if it ends before.
    func readPort() -> Int32 { dmq_child_port(handle) }

    /// - Returns: its exit status.
    func wait() -> Int32 { handle.take().map { dmq_child_wait($0) } ?? 0 }

    /// Sends SIGKILL or SIGTERM, and waits for its exit status.
    @discardableResult
    func end(isForced: Bool) -> Int32 { handle.take().map { dmq_child_end($0, isForced ? 1 : 0) } ?? 0 }

    // MARK: What it has used

    /// Nothing if it is gone: it has then failed what was asked of it, which is told elsewhere.
    var processorTime: dmq_processor_time {
        var time = dmq_processor_time()
        if let handle { _ = dmq_child_time(handle, &time) }
        return time
    }

    var residentByteCount: Int { (kernelNumber("VmRSS:", in: "/proc/\(pid)/status") ?? 0) << 10 }
    /// The resident bytes that no file backs.
    var anonymousByteCount: Int { (kernelNumber("RssAnon:", in: "/proc/\(pid)/status") ?? 0) << 10 }
    var mappingCount: Int { kernelLines(of: "/proc/\(pid)/maps").count }
    var descriptorCount: Int { (try? PosixFileSystem().contents(ofDirectory: "/proc/\(pid)/fd").count) ?? 0 }

    /// A counter of `/proc/PID/io`; nil if the kernel does not provide it.
    func ioCount(_ name: String) -> Int? { kernelNumber("\(name):", in: "/proc/\(pid)/io") }
}

/// The number that follows `key` at the start of a line, in a file of `/proc` or `/sys`.
func kernelNumber(_ key: String = "", in path: String) -> Int? {
    let line = kernelLines(of: path).first { $0.starts(with: key.utf8) }.map {
        String(decoding: $0, as: UTF8.self)
    }
    return line?.split(whereSeparator: \.isWhitespace).lazy.compactMap { Int($0) }.first
}

private func kernelLines(of path: String) -> [ArraySlice<UInt8>] {
    ((try? WholeFile.read(path, maximumByteCount: 1 << 30)) ?? []).split(separator: UInt8(ascii: "\n"))
}

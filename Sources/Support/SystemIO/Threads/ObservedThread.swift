internal import CShims
internal import Glibc

/// A thread of this process as /proc shows it to the other threads. The observed thread does nothing for it.
public struct ObservedThread: Sendable {
    /// The system call in which a thread waits.
    public struct Call: Sendable, Equatable {
        /// As in the manual pages, or `a page fault`.
        public let name: String
        /// The file or directory of the call, if it has one.
        public let path: String?
    }

    private let folder: String

    /// The calling thread.
    public static var current: ObservedThread { ObservedThread(folder: "/proc/self/task/\(dmq_thread_id())") }

    /// The CPU time of the thread, and whether it runs or waits only for a processor. Nil without /proc.
    public func usage() -> (cpuTime: Duration, isRunnable: Bool)? {
        let text = KernelText.content(of: folder + "/stat")
        // The name in parentheses may contain spaces. See proc_pid_stat(5) for the fields after it.
        guard let nameEnd = text.lastIndex(of: ")") else { return nil }
        let fields = text[nameEnd...].dropFirst().split(separator: " ")
        guard fields.count > 12, let user = Int(fields[11]), let system = Int(fields[12]) else { return nil }
        return (.seconds(user + system) / max(sysconf(Int32(_SC_CLK_TCK)), 1), fields[0] == "R")
    }

    /// Nil if the thread runs, or the kernel does not tell; see proc_pid_syscall(5).
    public func call() -> Call? {
        let fields = KernelText.content(of: folder + "/syscall").split(whereSeparator: \.isWhitespace)
        guard let number = fields.first.flatMap({ Int($0) }) else { return nil }
        if number < 0 { return Call(name: "a page fault", path: nil) }
        let known = dmq_describe_system_call(number)
        guard let name = known.name else { return Call(name: "system call \(number)", path: nil) }
        func argument(_ index: Int32) -> UInt64? {
            guard index >= 0, Int(index) + 1 < fields.count else { return nil }
            return UInt64(fields[Int(index) + 1].dropFirst("0x".count), radix: 16)
        }
        let path =
            argument(known.pathArgument).flatMap(Self.text(at:))
            ?? argument(known.descriptorArgument).flatMap(Self.path(ofDescriptor:))
        return Call(name: String(cString: name), path: path)
    }

    /// Reads through the kernel, because the call may end meanwhile and free its argument.
    private static func text(at address: UInt64) -> String? {
        guard let memory = try? PosixFileSystem.openDescriptor(.open, "/proc/self/mem", O_RDONLY) else {
            return nil
        }
        let number = memory.rawValue
        let found = readPath { pread(number, $0, $1, off_t(truncatingIfNeeded: address)) }
        _ = consume memory
        return found
    }

    private static func path(ofDescriptor value: UInt64) -> String? {
        readPath { readlink("/proc/self/fd/\(Int32(truncatingIfNeeded: value))", $0, $1) }
    }

    /// Nil if `read` fails or the path is empty.
    private static func readPath(_ read: (UnsafeMutablePointer<CChar>, Int) -> Int) -> String? {
        var bytes = [CChar](repeating: 0, count: Int(PATH_MAX))
        let count = read(&bytes, Int(PATH_MAX))
        let path = bytes.prefix(max(count, 0)).prefix { $0 != 0 }.map { UInt8(truncatingIfNeeded: $0) }
        return path.isEmpty ? nil : String(decoding: path, as: UTF8.self)
    }
}

internal import Base
internal import Glibc

/// The machine that the process runs on.
public enum Machine {
    /// Cores that the process may use: those of its affinity (taskset, cpuset), and no more than the CPU
    /// quota of its control groups allows, rounded up.
    public static var coreCount: Int {
        let affinity = affinityCount ?? sysconf(Int32(_SC_NPROCESSORS_ONLN))
        return max(min(affinity, CPUQuota.strictest(of: .ofProcess())?.coreCount ?? affinity), 1)
    }

    /// The memory that the process may use: the machine's, or less if its control groups say so.
    public static var memoryByteCount: Int {
        let physical = sysconf(Int32(_SC_PHYS_PAGES)) * sysconf(Int32(_SC_PAGESIZE))
        return min(physical, ControlGroups.ofProcess().memoryByteCount ?? physical)
    }

    private static var affinityCount: Int? {
        allowedCount(KernelText.content(of: "/proc/thread-self/status"))
    }

    /// How many processors a thread may run on; nil where the kernel does not say.
    /// - Parameter status: the thread's `/proc/PID/status`, in which `Cpus_allowed` is a mask in hexadecimal
    ///   digits with commas between them.
    static func allowedCount(_ status: String) -> Int? {
        let name = "Cpus_allowed:"
        let line = status.split(separator: "\n").first { $0.hasPrefix(name) }
        let count =
            line?.dropFirst(name.count).reduce(0) { $0 + ($1.hexDigitValue?.nonzeroBitCount ?? 0) } ?? 0
        return count > 0 ? count : nil
    }

    /// Whether a server can listen on an address, because one of the machine's interfaces has it. Host names
    /// are not looked up.
    public static func hasAddress(_ text: String) -> Bool {
        guard let address = HostAddress(text),
            let socket = try? Socket.open(SocketAddress(address, port: 0), isBlocking: true)
        else { return false }
        return (try? socket.bindAndListen(1)) != nil
    }

    /// The machine's host name.
    public static var hostName: String {
        withUnsafeTemporaryAllocation(of: CChar.self, capacity: 257) { room in
            room.initialize(repeating: 0)
            guard let start = room.baseAddress, gethostname(start, 256) == 0, start.pointee != 0 else {
                return "localhost"
            }
            return String(cString: start)
        }
    }

    /// The directory that relative paths start from; nil when it is gone.
    public static var currentDirectory: String? {
        withUnsafeTemporaryAllocation(of: CChar.self, capacity: Int(PATH_MAX)) { room in
            guard let start = room.baseAddress, getcwd(start, room.count) != nil else { return nil }
            return String(cString: start)
        }
    }
}

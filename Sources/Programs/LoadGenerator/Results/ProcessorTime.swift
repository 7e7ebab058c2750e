import SystemIO

/// CPU time of a process, in seconds.
package struct ProcessorTime: Sendable {
    var user: Double
    var system: Double

    package static func - (later: ProcessorTime, earlier: ProcessorTime) -> ProcessorTime {
        ProcessorTime(user: later.user - earlier.user, system: later.system - earlier.system)
    }

    package var total: Double { user + system }

    static func ofThisProcess() -> ProcessorTime {
        let usage = ProcessUsage.ofProcess()
        return ProcessorTime(user: usage.userSeconds, system: usage.systemSeconds)
    }

    /// The CPU time of another process, by `/proc`, to the nearest hundredth of a second.
    package static func of(pid: Int) throws(LoadError) -> ProcessorTime {
        do {
            if let time = try read("/proc/\(pid)/stat") { return time }
        } catch {
            throw .cluster("--broker-pid \(pid): \(error)")
        }
        throw .cluster("/proc/\(pid)/stat is not as expected")
    }

    /// The CPU time of each thread of this process, by its thread ID.
    static func ofThreads() -> [String: ProcessorTime] {
        var times: [String: ProcessorTime] = [:]
        for entry in (try? PosixFileSystem().contents(ofDirectory: "/proc/self/task")) ?? [] {
            times[entry.name] = try? read("/proc/self/task/\(entry.name)/stat")
        }
        return times
    }

    private static func read(_ path: String) throws(IOError) -> ProcessorTime? {
        parse(String(decoding: try WholeFile.read(path, maximumByteCount: 4096), as: UTF8.self))
    }

    /// The line of `/proc/PID/stat`: the name in parentheses may hold anything, behind it stand 12 fields and
    /// then the times in hundredths of a second (proc(5)).
    static func parse(_ line: String) -> ProcessorTime? {
        guard let end = line.lastIndex(of: ")") else { return nil }
        let fields = line[line.index(after: end)...].split(separator: " ")
        guard fields.count > 12, let user = Double(fields[11]), let system = Double(fields[12]) else {
            return nil
        }
        return ProcessorTime(user: user / 100, system: system / 100)
    }
}

internal import Base
internal import Glibc

/// How a process came to its end.
public enum ProcessEnd: Hashable, Sendable, CustomStringConvertible {
    case exited(status: Int32)
    case killed(signal: Int32)

    public var description: String {
        switch self {
        case .exited(let status): "ended with status \(status)"
        case .killed(let signal): "was killed by signal \(signal)"
        }
    }
}

/// What is sent to a process to steer it.
public enum ProcessSignal: Sendable {
    /// End in order.
    case terminate
    /// End at once.
    case kill
    /// Stand still, and go on.
    case pause, resume

    fileprivate var number: Int32 {
        switch self {
        case .terminate: SIGTERM
        case .kill: SIGKILL
        case .pause: SIGSTOP
        case .resume: SIGCONT
        }
    }
}

/// A program that this one has started.
public struct ChildProcess: Sendable {
    public let id: Int32

    /// Starts a program in a process group of its own, so that a Ctrl-C on the terminal reaches its parent
    /// only.
    ///
    /// - Parameters:
    ///   - path: of the program.
    ///   - arguments: without its name.
    ///   - logPath: takes what it writes, at its end.
    public init(_ path: String, _ arguments: [String], logPath: String) throws(IOError) {
        var actions = posix_spawn_file_actions_t()
        posix_spawn_file_actions_init(&actions)
        defer { posix_spawn_file_actions_destroy(&actions) }
        posix_spawn_file_actions_addopen(&actions, 0, "/dev/null", O_RDONLY, 0)
        posix_spawn_file_actions_addopen(&actions, 1, logPath, O_WRONLY | O_CREAT | O_APPEND, 0o644)
        posix_spawn_file_actions_adddup2(&actions, 1, 2)
        var attributes = posix_spawnattr_t()
        posix_spawnattr_init(&attributes)
        defer { posix_spawnattr_destroy(&attributes) }
        posix_spawnattr_setflags(&attributes, Int16(POSIX_SPAWN_SETPGROUP))
        var words: [UnsafeMutablePointer<CChar>?] = ([path] + arguments).map { strdup($0) } + [nil]
        defer { for word in words { free(word) } }
        var started: pid_t = 0
        try SystemCall.status(.process, path) {
            posix_spawn(&started, path, &actions, &attributes, &words, environ)
        }
        id = started
    }

    /// Waits for its end, which must be done once.
    public func wait() throws(IOError) -> ProcessEnd {
        var status: Int32 = 0
        _ = try SystemCall.run(.process, "\(id)") { waitpid(id, &status, 0) }
        let signal = status & 0x7F
        return signal == 0 ? .exited(status: status >> 8 & 0xFF) : .killed(signal: signal)
    }

    /// Sends a signal to a process, which need not be a child.
    public static func send(_ signal: ProcessSignal, to id: Int32) throws(IOError) {
        // 0 and less are groups of processes.
        guard id > 0 else { throw IOError(.process, "\(id)", Errno(rawValue: EINVAL)) }
        _ = try SystemCall.run(.process, "\(id)") { kill(id, signal.number) }
    }
}

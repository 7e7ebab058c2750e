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

    var number: Int32 {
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
        try self.init(path, words: [path] + arguments, variables: [], flags: POSIX_SPAWN_SETPGROUP) {
            posix_spawn_file_actions_addopen(&$0, 0, "/dev/null", O_RDONLY, 0)
            posix_spawn_file_actions_addopen(&$0, 1, logPath, O_WRONLY | O_CREAT | O_APPEND, 0o600)
            posix_spawn_file_actions_adddup2(&$0, 1, 2)
        }
    }

    init(
        _ path: String, words: [String], variables: [(name: String, value: String)], flags: Int32,
        redirect: (inout posix_spawn_file_actions_t) -> Void
    ) throws(IOError) {
        var actions = posix_spawn_file_actions_t()
        posix_spawn_file_actions_init(&actions)
        defer { posix_spawn_file_actions_destroy(&actions) }
        redirect(&actions)

        var attributes = posix_spawnattr_t()
        posix_spawnattr_init(&attributes)
        defer { posix_spawnattr_destroy(&attributes) }
        // The child would inherit that our threads block signals, and that SIGPIPE is ignored for sockets.
        var signals = sigset_t()
        sigemptyset(&signals)
        posix_spawnattr_setsigmask(&attributes, &signals)
        sigaddset(&signals, SIGPIPE)
        posix_spawnattr_setsigdefault(&attributes, &signals)
        posix_spawnattr_setflags(&attributes, Int16(flags | POSIX_SPAWN_SETSIGMASK | POSIX_SPAWN_SETSIGDEF))
        // If our parent has left it ignored, the kernel discards exit statuses.
        _ = signal(SIGCHLD, SIG_DFL)

        let words: [UnsafeMutablePointer<CChar>?] = words.map { strdup($0) } + [nil]
        let environment = Self.copyEnvironment(setting: variables)
        defer { for text in words + environment { free(text) } }
        var started: pid_t = 0
        try SystemCall.status(.process, path) {
            posix_spawn(&started, path, &actions, &attributes, words, environment)
        }
        id = started
    }

    /// Inherited variables keep their bytes, which need not be UTF-8.
    private static func copyEnvironment(
        setting variables: [(name: String, value: String)]
    ) -> [UnsafeMutablePointer<CChar>?] {
        var entries: [UnsafeMutablePointer<CChar>?] = variables.map { strdup("\($0.name)=\($0.value)") }
        let replaced = variables.map { $0.name + "=" }
        var index = 0
        while let entry = environ[index] {
            index += 1
            if replaced.allSatisfy({ strncmp(entry, $0, $0.utf8.count) != 0 }) {
                entries.append(strdup(entry))
            }
        }
        return entries + [nil]
    }

    /// Waits for its end, which must be done once.
    public func wait() throws(IOError) -> ProcessEnd {
        var status: Int32 = 0
        _ = try SystemCall.run(.process, "\(id)") { waitpid(id, &status, 0) }
        let signal = status & 0x7F
        return signal == 0 ? .exited(status: status >> 8 & 0xFF) : .killed(signal: signal)
    }

    /// Collects ended children that no thread waits for. The first process of a container inherits all
    /// processes that have lost their parent.
    /// - Parameter isAwaited: whether a thread waits for this process. The rest is then left to the next
    ///   call.
    public static func collectOrphans(isAwaited: (Int32) -> Bool) {
        while true {
            var ended = siginfo_t()
            guard waitid(P_ALL, 0, &ended, WEXITED | WNOHANG | WNOWAIT) == 0 else { return }
            let id = ended._sifields._sigchld.si_pid
            guard id > 0, !isAwaited(id), waitpid(id, nil, WNOHANG) == id else { return }
        }
    }

    /// Whether there is a file at `path` that this user may execute.
    public static func isExecutable(_ path: String) -> Bool {
        var status = stat()
        return stat(path, &status) == 0 && status.st_mode & S_IFMT == S_IFREG && access(path, X_OK) == 0
    }

    /// Sends a signal to a process, which need not be a child.
    public static func send(_ signal: ProcessSignal, to id: Int32) throws(IOError) {
        // 0 and less are groups of processes.
        guard id > 0 else { throw IOError(.process, "\(id)", Errno(rawValue: EINVAL)) }
        _ = try SystemCall.run(.process, "\(id)") { kill(id, signal.number) }
    }
}

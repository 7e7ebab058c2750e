internal import Glibc

/// The duties of process 1, which a program has when it is the command of a container.
public enum FirstProcess {
    static var isThisProcess: Bool { getpid() == 1 }

    /// Does nothing in other processes. Call it before the program starts children or catches signals.
    public static func assumeDuties() {
        guard isThisProcess else { return }
        StopSignals.restoreDefaults()
        // Orphans, as of a health check that timed out, become its children. Now the kernel collects them.
        _ = signal(SIGCHLD, SIG_IGN)
        ChildProcess.collectOrphans { _ in false }
    }
}

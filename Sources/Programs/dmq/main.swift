import Base
import DMQProgram
import SystemIO

/// Exits without returning to the main actor. That needs a new thread, which a process at its limit awaits
/// forever.
nonisolated func runAndExit() async {
    ProcessExit.end(status: await Program.run(commandLine: ProcessEnvironment.arguments))
}

FirstProcess.assumeDuties()
CrashReport.install(Logger(component: "dmq", sink: StandardErrorLog()))
if ProcessEnvironment.value("DMQ_VALGRIND") != nil {
    // libdispatch takes the main thread over while it awaits, in a way that valgrind does not survive.
    Task.detached { await runAndExit() }
    let pause = Pause()
    while true { pause.wait(nanoseconds: .max) }
}
await runAndExit()

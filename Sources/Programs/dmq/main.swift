import Base
import DMQProgram
import SystemIO

CrashReport.install(Logger(component: "dmq", sink: StandardErrorLog()))
if ProcessEnvironment.value("DMQ_VALGRIND") != nil {
    // libdispatch takes the main thread over while it awaits, in a way that valgrind does not survive.
    Task.detached { ProcessExit.end(status: await Program.run(commandLine: CommandLine.arguments)) }
    let pause = Pause()
    while true { pause.wait(nanoseconds: .max) }
}
ProcessExit.end(status: await Program.run(commandLine: CommandLine.arguments))

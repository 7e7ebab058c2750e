import DumpLogProgram
import SystemIO

FirstProcess.assumeDuties()
ProcessExit.end(status: DumpCommand.run(Array(ProcessEnvironment.arguments.dropFirst())))

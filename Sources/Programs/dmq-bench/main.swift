import BenchProgram
import CBaseline
import SystemIO

FirstProcess.assumeDuties()
dmq_exit(await runBenchProgram(Array(ProcessEnvironment.arguments.dropFirst())))

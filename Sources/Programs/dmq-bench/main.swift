import BenchProgram
import CBaseline

dmq_exit(await runBenchProgram(Array(CommandLine.arguments.dropFirst())))

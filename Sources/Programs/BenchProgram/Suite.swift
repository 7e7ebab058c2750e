import CBaseline
internal import CommandLineKit
import SystemIO

/// The options that all suites share.
struct SuiteOptions: Equatable {
    var directory = "/var/tmp"
    var runCount = 5
    var touchByteCount = 8 << 30
    var writesJSON = false
    /// Small sizes, one run.
    var isSmoke = false

    init() {}

    /// Reads what the parser has checked.
    init(_ command: ParsedCommand) {
        isSmoke = command.flag("smoke")
        if isSmoke {
            runCount = 1
            touchByteCount = 0
        }
        let reader = SizeReader(command)
        reader.integer("repeat", &runCount)
        reader.byteCount("touch-bytes", &touchByteCount)
        directory = command.text("directory")
        writesJSON = command.flag("json")
    }

    static let commandOptions = [
        CommandOption(
            "directory", .text, placeholder: "PATH", default: "/var/tmp",
            summary: "where to create the temporary directory for the benchmark's files"),
        CommandOption(
            "repeat", .integer(1...1000), default: "5", summary: "runs each of dmq and of the baseline"),
        CommandOption(
            "touch-bytes", .byteCount, default: "8GiB",
            summary: "memory to touch first, as unused pages are slow; at most half of the free memory"),
        CommandOption("json", .flag, summary: "print JSON, one benchmark per line"),
        CommandOption("smoke", .flag, summary: "one run with small sizes, only to check that it works"),
    ]
}

/// Reads sizes: what was given holds always, what is left at its default gives way to a smoke run's.
struct SizeReader {
    private let command: ParsedCommand
    private let isSmoke: Bool

    init(_ command: ParsedCommand) {
        self.command = command
        isSmoke = command.flag("smoke")
    }

    func byteCount(_ name: String, _ value: inout Int) {
        if command.has(name) || !isSmoke { value = Int(command.byteCount(name)) }
    }

    func integer(_ name: String, _ value: inout Int) {
        if command.has(name) || !isSmoke { value = command.integer(name) }
    }

    func duration(_ name: String, _ value: inout Duration) {
        if command.has(name) || !isSmoke { value = command.duration(name) }
    }
}

/// Runs benchmarks one after the other and prints what they found.
enum Suite {
    /// Keeps the first run from paying for pages that a virtual machine has never used.
    static func touchMemory(byteCount: Int) throws {
        let available = (kernelNumber("MemAvailable:", in: "/proc/meminfo") ?? 0) << 10
        guard dmq_touch_memory(min(byteCount, available / 2)) == 0 else {
            throw BenchmarkError.baselineFailed("no memory to touch")
        }
    }

    /// - Throws: when all have run, and some of them failed.
    static func run(_ benchmarks: [Benchmark], _ options: SuiteOptions) throws {
        let progress = Progress()
        _ = try OpenFileLimit.raise()
        progress.show("touching memory", done: 0)
        try touchMemory(byteCount: options.touchByteCount)
        progress.end()
        var failureCount = 0
        for benchmark in benchmarks {
            do {
                let comparison = try Comparison.run(
                    benchmark, count: options.runCount, showsTargets: !options.isSmoke, progress: progress)
                print(options.writesJSON ? Report.json(comparison) : Report.text(comparison))
                // Flush, so that each result appears at once even if the output is a pipe.
                dmq_flush_output()
            } catch {
                dmq_show("dmq-bench: \(benchmark.title): \(error)\n")
                failureCount += 1
            }
        }
        if failureCount > 0 { throw BenchmarkError.unfinished(failureCount, of: benchmarks.count) }
    }
}

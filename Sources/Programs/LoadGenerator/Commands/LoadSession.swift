import Base
internal import CommandLineKit
internal import CommandSupport
import SystemIO

/// Runs a load for a command: it catches Ctrl-C, prints and saves the result, and cleans up.
enum LoadSession {
    static let options = [
        CommandOption(
            "threads", .integer(1...1024),
            summary: "most threads that make records, and most that send them [the number of cores]"),
        CommandOption(
            "broker-pid", .integer(1...Int.max),
            summary: "process ID of a local broker, to report its CPU time"),
        CommandOption(
            "memory", .byteCount,
            summary: "what all producers may hold, and what all consumers may fetch ahead [512MiB]"),
        CommandOption("json", .flag, summary: "print JSON"),
        CommandOption("no-progress", .flag, summary: "show no progress"),
    ]

    static let exitStatuses =
        "Exit status: 0 success, 1 failure, or lost, repeated or reordered records, 2 usage error, "
        + "130 interrupted."
    private static let interruptedStatus: Int32 = 130

    /// Takes the values of `options`.
    static func configure(_ setup: inout LoadSetup, _ command: ParsedCommand) {
        setup.threadLimit = command.integerIfGiven("threads") ?? setup.threadLimit
        if command.has("memory") { setup.memoryByteCount = Int(command.byteCount("memory")) }
        setup.brokerPID = command.integerIfGiven("broker-pid")
        setup.showsProgress = !command.flag("no-progress")
    }

    /// - Parameter output: the path of the result file.
    /// - Returns: the exit status.
    static func run(
        _ setup: LoadSetup, _ command: ParsedCommand, output: String?,
        _ measure: (LoadRun) async throws -> LoadResult
    ) async throws -> Int32 {
        if let output { try checkWritable(output) }
        for warning in setup.warnings { warn(warning) }
        try ClusterAccess.announce(setup.unnamedProfile, setup.settings.access, command)
        let stop = try StopRequest {}
        defer { stop.end() }
        let run = try LoadRun(setup) { stop.isRequested }
        var outcome: Result<Int32, any Error>
        do {
            let result = try await measure(run)
            run.eraseStatus()
            // Before the clean-up, which a second signal cuts short.
            outcome = .success(try deliver(result, printsJSON: command.flag("json"), output: output))
        } catch LoadError.interrupted {
            run.eraseStatus()
            warn("\(LoadError.interrupted)")
            outcome = .success(interruptedStatus)
        } catch {
            outcome = .failure(error)
        }
        if stop.isRequested, let prefix = run.ownPrefix {
            warn("removing the topics and groups that begin with \(prefix); a second Ctrl-C leaves them")
        }
        for problem in await run.close() { warn(problem) }
        return try outcome.get()
    }

    private static func deliver(_ result: LoadResult, printsJSON: Bool, output: String?) throws -> Int32 {
        let saving = Result { try output.map(result.save) }
        try StandardStream.output.write(printsJSON ? result.json(isWhole: false) : ResultText(result).text)
        _ = try saving.get()
        if let output, !printsJSON { warn("the result is in \(output)") }
        if !result.isClean { return 1 }
        if result.isInterrupted { return interruptedStatus }
        return result.limit != nil && result.limit?.rate == nil ? 1 : 0
    }

    /// So that a long run does not end without a place for its result.
    private static func checkWritable(_ path: String) throws {
        let (files, probe) = (PosixFileSystem(), "\(path).\(String(SystemRandom.seed(), radix: 36))")
        if path.isEmpty || (try? files.contents(ofDirectory: path)) != nil {
            throw LoadError.input("--output needs the name of a file, and \(quotedText(path)) is none")
        }
        do throws(IOError) {
            _ = try files.open(probe, .createNew)
            try files.remove(probe)
        } catch {
            throw LoadError.input("the result cannot be written to \(path): \(error.errno)")
        }
    }
}

extension LoadResult {
    /// Writes a result file.
    package func save(to path: String) throws { try SmallFile.publish(path, Array(json(isWhole: true).utf8)) }
}

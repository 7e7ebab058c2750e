internal import Base
internal import ClusterTools
package import CommandLineKit
internal import CommandSupport
@_spi(Commands) package import DMQClient
internal import RecordFormat
internal import SystemIO

/// `dmq queue work`.
package enum WorkCommand {
    package static let description = CommandDescription(
        name: "work", summary: "Runs a command for each job, with the job on its standard input.",
        options: [
            CommandOption(
                "concurrency", short: "j", aliases: ["jobs", "parallel"], .integer(1...256), default: "1",
                summary: "the most jobs that run at once"),
            CommandOption(
                "reject-status", .integer(1...255), default: "65", repeats: true,
                summary: "the exit status that makes a job dead without further attempts"),
            CommandOption(
                "time-limit", .duration, summary: "stop a job after this time, as a failed attempt"),
            CommandOption(
                "grace", .duration, default: "5s",
                summary: "the time between SIGTERM and SIGKILL when a job is stopped"),
            CommandOption("count", short: "n", .integer(1...Int.max), summary: "end after so many attempts"),
            CommandOption(
                "exit", short: "e", .flag,
                summary: "end when all jobs are finished or wait for a later time"),
            CommandOption(
                "until-empty", .flag,
                summary: "end when all jobs are finished, also retried and delayed ones"
            ),
            CommandOption("decode", .flag, summary: "give records that have a schema to the command as JSON"),
            CommandOption(
                "keep-error-output", .flag,
                summary: "store the last 2 KiB of the command's error output in dead letters"),
        ],
        arguments: .queueName, program: "the program and its arguments, which run without a shell",
        examples: [
            CommandExample("dmq queue work jobs -j 4 -- ./resize --width 200", "four jobs at once"),
            CommandExample(
                "dmq queue work jobs --json --exit -- jq .key", "whole records, while there are any"),
        ],
        notes: [
            "The command reads the job's value, or with --json the line that dmq consume --json prints. "
                + "Its environment has DMQ_JOB_QUEUE, DMQ_JOB_TOPIC, DMQ_JOB_PARTITION, DMQ_JOB_OFFSET, "
                + "DMQ_JOB_TIMESTAMP, DMQ_JOB_ATTEMPT, and DMQ_JOB_SIZE, which is -1 for a null value.",
            "Exit status 0 accepts the job. After another status or a signal it is tried again, as long as "
                + "it has attempts. 126 and 127 mean that a program cannot be run, and also end the worker.",
            "A dead letter has the exit status of the last attempt.",
            "After SIGTERM or Ctrl-C the running jobs finish. A second signal stops them.",
        ])

    /// - Returns: whether the worker has ended in order, whatever became of its jobs.
    package static func run(_ command: ParsedCommand, _ client: Client) async throws -> Bool {
        let options = try WorkOptions(command)
        let topics = try await topics(of: options.queue, client)
        var configuration = ShareConsumerConfiguration(groupID: options.queue, topics: topics)
        configuration.maximumRecordCount = options.concurrency
        configuration.waitMilliseconds = JobSource.waitMilliseconds
        configuration.renewalMilliseconds = .max
        configuration.lockCheckMilliseconds = 1000
        let signals = try StopSignals.catchAll()
        let source = JobSource(
            options: options, client: client, consumer: try ShareConsumer(client, configuration))
        return await Terminal.withoutWaiting {
            let isClean = await JobLoop(source, signals).run()
            return await source.close() && isClean
        }
    }

    private static func topics(of queue: String, _ client: Client) async throws -> [String] {
        let admin = Admin(client)
        // Joining would create a group with a mistyped name.
        guard try await admin.describeGroup(queue).isQueue else { throw CommandFailure.noQueue(queue) }
        let topics = NameSet(try await admin.shareGroupOffsets(of: queue).keys.map(\.topic))
        if topics.isEmpty {
            throw CommandFailure("queue \(queue) has no topic, or you lack the permission Read on it")
        }
        return topics.sorted()
    }
}

/// The command line of `dmq queue work`.
struct WorkOptions {
    let queue: String
    let program: JobProgram
    let concurrency: Int
    let count: Int
    let rejectStatuses: [Int32]
    let limitMilliseconds: Int64
    let graceMilliseconds: Int64
    let exits: Bool
    let awaitsDelayed: Bool
    let givesJSON: Bool
    let decodes: Bool
    let keepsErrorOutput: Bool

    init(_ command: ParsedCommand) throws {
        queue = command.arguments[0]
        concurrency = command.integer("concurrency")
        count = command.integerIfGiven("count") ?? .max
        let statuses = command.texts("reject-status").compactMap { Int32($0) }
        rejectStatuses = statuses.isEmpty ? [Int32(command.integer("reject-status"))] : statuses
        limitMilliseconds = command.durationIfGiven("time-limit")?.wholeMilliseconds ?? .max
        if limitMilliseconds < 1 {
            throw CommandLineError.badValue(
                option: "--time-limit", value: command.text("time-limit"),
                reason: "every job would fail; leave the option out for no limit")
        }
        graceMilliseconds = command.duration("grace").wholeMilliseconds
        awaitsDelayed = command.flag("until-empty")
        exits = command.flag("exit") || awaitsDelayed
        givesJSON = command.flag("json")
        decodes = command.flag("decode")
        keepsErrorOutput = command.flag("keep-error-output")
        program = try JobProgram(command.program)
    }
}

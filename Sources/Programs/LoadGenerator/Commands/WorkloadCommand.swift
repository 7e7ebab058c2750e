import Base
package import CommandLineKit
internal import CommandSupport
import DMQClient
import SystemIO
internal import TextFormats

/// `dmq-bench run` and `dmq-bench limit`.
package enum WorkloadCommand: String {
    case run, limit

    private static let defaultStep = "10s"

    package var description: CommandDescription {
        let workloads = BuiltInWorkload.all.map(\.name).joined(separator: ", ")
        return CommandDescription(
            name: "dmq-bench \(rawValue)",
            summary: self == .run
                ? "Runs a workload against any Kafka cluster, and checks that every record arrives."
                : "Finds the highest rate at which a cluster keeps up with a workload.",
            options: ClusterAccess.options + ownOptions + Self.options + LoadSession.options,
            arguments: CommandArguments(
                "WORKLOAD", count: 1...1,
                "a workload file of the OpenMessaging Benchmark, or one of \(workloads)"),
            examples: examples,
            notes: [
                "The run makes topics and groups of its own, and removes them at its end. Ctrl-C ends it "
                    + "early, with the results so far. Latency counts from when a record was due, so a stall "
                    + "shows in every record that it delays.",
                LoadSession.exitStatuses,
            ])
    }

    private var ownOptions: [CommandOption] {
        switch self {
        case .run:
            [
                CommandOption(
                    "rate", .integer(1...1_000_000_000), summary: "records per second over all producers")
            ]
        case .limit:
            [
                CommandOption("p99", .duration, summary: "the highest p99 that counts as keeping up [any]"),
                CommandOption(
                    "step", .duration, default: Self.defaultStep, summary: "how long each rate is tried"),
            ]
        }
    }

    private var examples: [CommandExample] {
        switch self {
        case .run:
            [
                CommandExample("dmq-bench run keyed -b kafka-1:9092 -o kafka.json", "a built-in workload"),
                CommandExample(
                    "dmq-bench run workloads/1-topic-16-partitions-1kb.yaml --driver kafka-throughput.yaml",
                    "files of the OpenMessaging Benchmark"),
                CommandExample(
                    "dmq-bench run throughput --machines 3", "the same command on each of three machines"),
            ]
        case .limit:
            [
                CommandExample(
                    "dmq-bench limit keyed --p99 50ms", "the highest rate with a p99 of at most 50 ms")
            ]
        }
    }

    private static let options = [
        CommandOption(
            "driver", short: "d", .text, placeholder: "FILE",
            summary: "an OpenMessaging driver file for Kafka"),
        CommandOption(
            "set", .text, placeholder: "KEY=VALUE", repeats: true,
            summary: "replace a value of the workload, such as partitionsPerTopic=32"),
        CommandOption("duration", .duration, summary: "time to measure for"),
        CommandOption(
            "warm-up", .duration,
            summary: "time to write before measuring [the workload's, at most --duration]"),
        CommandOption(
            "replicas", .integer(1...1000),
            summary: "replicas of the topics [the driver's, else the cluster's]"),
        CommandOption(
            "topic-config", .text, placeholder: "NAME=VALUE", repeats: true,
            summary: "a setting of the topics, such as min.insync.replicas=2"),
        CommandOption(
            "prefix", .text, default: "dmq-bench",
            summary: "what the names of topics, groups and transactions begin with"),
        CommandOption("keep-topics", .flag, summary: "leave the topics and groups in the cluster"),
        CommandOption(
            "machines", .integer(1...1000), default: "1",
            summary: "load machines that run this command and share the load"),
        CommandOption(
            "meeting", .text, placeholder: "NAME", default: "default",
            summary: "tells the machines of different runs apart"),
        CommandOption(
            "output", short: "o", .text, placeholder: "FILE",
            summary: "the result file, for dmq-bench report [a new file here]"),
        CommandOption("dry-run", .flag, summary: "check the files, print the settings, and run nothing"),
    ]

    /// - Returns: the exit status.
    package func run(_ arguments: [String]) async throws -> Int32 {
        switch try CommandLineParser(description).parse(arguments) {
        case .help(let text):
            try StandardStream.output.write(text)
            return 0
        case .run(let command): return try await run(command)
        }
    }

    private func run(_ command: ParsedCommand) async throws -> Int32 {
        let setup = try setup(command)
        if command.flag("dry-run") {
            for warning in setup.warnings { warn(warning) }
            try StandardStream.output.write(setup.purpose.map { escapingControls($0) + "\n" }.joined())
            return 0
        }
        let output = command.textIfGiven("output") ?? Self.newFileName(for: command.arguments[0])
        return try await LoadSession.run(setup, command, output: output) { run in
            guard run.workload.findsRate else {
                try await run.warmUp()
                return try await run.measure()
            }
            let (p99, step) = goal(command)
            return try await LimitRun(run: run, p99Nanoseconds: p99, stepNanoseconds: step).result()
        }
    }

    private func goal(_ command: ParsedCommand) -> (p99: UInt64?, step: UInt64) {
        if self == .limit {
            return (command.durationIfGiven("p99")?.nanoseconds, command.duration("step").nanoseconds)
        }
        let step = DurationText.parse(Self.defaultStep)?.nanoseconds ?? 0
        return (nil, min(step, command.durationIfGiven("duration")?.nanoseconds ?? .max))
    }

    func setup(_ command: ParsedCommand) throws -> LoadSetup {
        var driver = DriverFile()
        if let path = command.textIfGiven("driver") {
            driver = try DriverFile(YAMLMapping(readInput(path), path: path))
        }
        var workload = try workload(command, driver)
        let dropsRamp = !workload.ramp.isEmpty && (self == .limit || command.has("rate"))
        if dropsRamp { workload.ramp = [] }
        let (access, properties, profile) = try ClusterAccess.resolve(command, driver: driver.properties)
        var setup = LoadSetup(workload: workload, settings: ClientSettings(access: access))
        setup.warnings = workload.warnings
        setup.warnings += try setup.settings.set(
            workload.clientProperties + properties, readsQueue: workload.reading == .queue)
        setup.unnamedProfile = profile
        if dropsRamp {
            setup.warnings.append(
                "producerRateRamp has no effect with \(self == .limit ? "limit" : "--rate")")
        }
        if workload.expectsTLS, access.tls == nil {
            setup.warnings.append(
                "the workload is meant for TLS, but the connections have none; use a TLS listener, and set "
                    + "security.protocol to SSL or SASL_SSL with --config, the profile or -X")
        }
        if setup.settings.producer.transactionalID != nil, workload.transactionMilliseconds == nil {
            throw LoadError.input("transactional.id needs a workload with transactionDurationMs")
        }
        LoadSession.configure(&setup, command)
        (setup.machineCount, setup.meetingName) = (command.integer("machines"), command.text("meeting"))
        setup.fit()
        setup.keepsTopics = command.flag("keep-topics")
        if workload.findsRate {
            let (p99, step) = goal(command)
            guard step > 0 else { throw LoadError.input("--step must be longer than 0") }
            let steps = "steps of \(DurationText.format(nanoseconds: step))"
            setup.goal = p99.map { "p99 \(DurationText.format(nanoseconds: $0)) in \(steps)" } ?? steps
        }
        if command.has("meeting"), setup.machineCount == 1 {
            setup.warnings.append("--meeting has no effect without --machines")
        }
        return setup
    }

    private func workload(_ command: ParsedCommand, _ driver: DriverFile) throws -> Workload {
        let changes = try command.texts("set").map { try GivenValue(pair: $0, option: "--set") }
        var workload = try WorkloadFile.read(command.arguments[0], changes: changes)
        if self == .limit {
            (workload.rate, workload.findsRate) = (nil, true)
        } else if let rate = command.integerIfGiven("rate") {
            (workload.rate, workload.findsRate) = (rate, false)
        }
        if let duration = command.durationIfGiven("duration")?.nanoseconds {
            (workload.durationNanoseconds, workload.warmUpNanoseconds) = (
                duration, min(workload.warmUpNanoseconds, duration)
            )
        }
        workload.warmUpNanoseconds =
            command.durationIfGiven("warm-up")?.nanoseconds ?? workload.warmUpNanoseconds
        workload.replicaCount = command.integerIfGiven("replicas").map { Int16($0) } ?? driver.replicaCount
        workload.topicPrefix = (command.has("prefix") ? nil : driver.topicPrefix) ?? command.text("prefix")
        driver.complete(&workload)
        let settings = try command.texts("topic-config").map {
            try GivenValue(pair: $0, option: "--topic-config")
        }
        let values = Dictionary((driver.topicSettings + settings).map { ($0.name, $0.word) }) { $1 }
        workload.topicSettings = values.sorted { $0.key < $1.key }.map { ($0.key, $0.value) }
        if workload.findsRate, workload.backlogByteCount > 0 {
            throw LoadError.input("a workload with a backlog needs a rate, which a search cannot give it")
        }
        if workload.durationNanoseconds == 0, workload.backlogByteCount == 0 {
            throw LoadError.input("the duration must be longer than 0")
        }
        return workload
    }

    /// Such as `keyed-1798979000.json`, with the seconds since 1970.
    private static func newFileName(for workload: String) -> String {
        "\(baseName(of: workload))-\(SystemClock().wallClockMilliseconds() / 1000).json"
    }
}

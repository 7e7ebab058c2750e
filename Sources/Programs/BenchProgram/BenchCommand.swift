internal import CommandLineKit
import LoadGenerator

/// The commands of `dmq-bench`, in the order of its help.
enum BenchCommand {
    enum Action: String, CommandAction {
        case run, limit, report, workloads, produce, consume
        case endToEnd = "end-to-end"
        case mixed
        case storage, broker, queue, tls, metadata, acl, planner, scale, client, volume

        /// Whether it parses a command line of its own, which begins after its name.
        var isSeparate: Bool { self != .storage && self != .broker }

        var description: CommandDescription {
            switch self {
            case .run: WorkloadCommand.run.description
            case .limit: WorkloadCommand.limit.description
            case .report: ReportCommand.description
            case .workloads: WorkloadsCommand.description
            case .produce: TrafficCommand.description(.produce)
            case .consume: TrafficCommand.description(.consume)
            case .endToEnd: TrafficCommand.description(.endToEnd)
            case .mixed: TrafficCommand.description(.mixed)
            case .storage: StorageCommand.description
            case .broker: BrokerCommand.description
            case .queue: QueueCommand.description
            case .tls: TLSCommand.description
            case .metadata: MetadataCommand.description
            case .acl: AclCommand.description
            case .planner: PlannerCommand.description
            case .scale: ScaleCommand.description
            case .client: ClientCommand.description
            case .volume: VolumeCommand.description
            }
        }
    }

    static let description = CommandDescription(
        name: "dmq-bench", summary: "Measures any cluster that speaks Kafka's protocol.",
        subcommands: Action.allCases.map {
            $0.isSeparate
                ? CommandDescription(name: $0.rawValue, summary: $0.description.summary) : $0.description
        },
        headings: ["storage": "The benchmarks of dmq itself"],
        examples: [
            CommandExample("dmq-bench run keyed -b kafka-1:9092 -o kafka.json", "a built-in workload"),
            CommandExample(
                "dmq-bench limit keyed --p99 50ms", "the highest rate with a p99 of at most 50 ms"),
            CommandExample(
                "dmq-bench report dmq.json kafka.json", "two results side by side, in report.html"),
            CommandExample(
                "dmq-bench produce --record-bytes 100 --records 5000000", "a quick load on one topic"),
            CommandExample(
                "dmq-bench broker produce --record-bytes 100",
                "a broker beside a minimal C program; \"dmq/C\" is the median ratio of runs in turn"),
        ],
        notes: ["Each command has a --help of its own. Exit status: 0 success, 1 failure, 2 usage error."])
}

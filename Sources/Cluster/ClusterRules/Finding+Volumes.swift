internal import Base
internal import RecordFormat

extension Finding.Code {
    public static let volumeMissing = Self("volume-missing")
    public static let volumeOutdated = Self("volume-outdated")
    public static let leaderOutdated = Self("leader-outdated")
    public static let quorumRecovered = Self("quorum-recovered")
}

/// The reasons of set-aside folders whose records are on another volume.
enum ReplacedVolume: String, CaseIterable {
    case missing = "missing-volume"
    case older = "older-volume"
    case ofInSyncReplicas = "stale-leader"
    case ofVoters = "recovered-quorum"
    case ofReport = "earlier-loss"

    /// The topics in one command. The finding names the next ones afterwards.
    private static let namedTopicCount = 20

    func finding(node: Int32, _ partitions: [TopicPartition], _ isVisible: (String) -> Bool) -> Finding? {
        if partitions.isEmpty { return nil }
        var seen: Set<TopicPartition> = []
        let places = Diagnosis.list(partitions.filter { seen.insert($0).inserted }, isVisible)
        let topics = NameSet(partitions.map(\.topic).filter(isVisible)).sorted().prefix(Self.namedTopicCount)
        let names = topics.isEmpty ? "TOPIC" : topics.joined(separator: " ")
        let accept =
            "restore any records in dmq set-aside list, and accept the loss with "
            + "dmq set-aside discard \(names) --execute"
        return switch self {
        case .missing:
            Finding(
                .volumeMissing, .broken, .partitions,
                "node \(node) has started without the volume that had the records of \(places), "
                    + "and has begun empty logs",
                remedy: "stop it and attach that volume, which lacks what was written since; or \(accept)")
        case .older:
            Finding(
                .volumeOutdated, .broken, .partitions,
                "node \(node) has started with an older state of its volume, so whatever was written to "
                    + "\(places) in between is missing",
                remedy: "stop it and attach the later volume if that is the right one; or \(accept)")
        case .ofInSyncReplicas:
            Finding(
                .leaderOutdated, .broken, .partitions,
                "the last records of \(places) may be missing: a replica that was out of sync has taken "
                    + "over, because none with all records was available",
                remedy: accept)
        case .ofVoters:
            Finding(
                .quorumRecovered, .broken, .partitions,
                "the quorum was recovered from one node, so the last records and the last changes of topics, "
                    + "users and permissions may be missing",
                remedy: "check them and dmq set-aside list, and accept the loss with "
                    + "dmq set-aside discard dmq-quorum --execute")
        case .ofReport:
            Finding(
                .recordsSetAside, .broken, .partitions,
                "acknowledged records of \(places) may be missing: an earlier loss was never accepted, "
                    + "and the disk with its report is gone or offline",
                remedy: "attach that disk if it still exists; then \(accept)")
        }
    }
}

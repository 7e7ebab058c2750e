/// Settings for the node's identity, directories, threads, memory and logging.
extension BrokerSettings {
    public static let processRoles = BrokerSetting<[NodeRole]>(
        "process.roles", default: [.broker, .controller], .different,
        meaning: "the roles of the node: broker, controller, or both")
    public static let nodeID = BrokerSetting<Int>(
        "node.id", default: 1, .atLeast(0), before: ["broker.id"],
        meaning: "the ID of the node, unique in its cluster; it is stored in the log directories"
            + " and cannot change")
    public static let brokerID = BrokerSetting<Int?>(
        "broker.id", default: nil, .atLeast(0), meaning: "the older name of `node.id`")
    public static let rack = BrokerSetting<String?>(
        "broker.rack", default: nil,
        meaning:
            "the rack or zone of the broker; the replicas of a partition are spread over different racks")
    public static let logDirectories = BrokerSetting<[String]?>(
        "log.dirs", default: nil, .different, before: ["log.dir"],
        meaning: "the directories for partition logs, separated by commas, usually one per disk")
    public static let logDirectory = BrokerSetting<[String]>(
        "log.dir", default: ["dmq-data"], .different,
        meaning: "the directories for partition logs if `log.dirs` is not set; relative paths"
            + " start at the node's working directory")
    public static let metadataLogDirectory = BrokerSetting<String?>(
        "metadata.log.dir", default: nil,
        meaning: "the directory for the metadata log; if not set, the first log directory")
    public static let journalDirectory = BrokerSetting<String?>(
        "dmq.journal.dir", default: nil,
        meaning: "the absolute path of a directory on a second volume, for the journals of all log"
            + " directories; if not set, each log directory has its own journal")
    public static let lostJournals = BrokerSetting<[String]>(
        "dmq.journal.accept.loss", default: [],
        meaning: "the names of journals in `dmq.journal.dir` that are lost for good, separated by commas;"
            + " after a crash, the node starts without these, and reports the loss")
    public static let lanes = BrokerSetting<Int>(
        "dmq.lanes", default: 0, .integers(0...1024),
        meaning: "the number of lanes, the event-loop threads that serve connections and"
            + " partitions; 0: one per core")
    public static let backEnd = BrokerSetting<BackEndChoice>(
        "dmq.io.back.end", default: .automatic,
        meaning: "the kernel interface for disk writes and syncs; `auto` uses io_uring, or epoll if"
            + " io_uring is unavailable; connections always use epoll")
    static let leastMemoryBytes: Int64 = 128 << 20
    public static let memoryBytes = BrokerSetting<Int64>(
        "dmq.memory.bytes", default: -1, .atLeast(leastMemoryBytes, or: -1), .bytes,
        meaning: "the memory in bytes from which the node derives the sizes of its buffers and caches;"
            + " -1: the limit of its container, or the memory of the machine")
    public static let requestMemoryBytes = BrokerSetting<Int64>(
        "dmq.request.memory.bytes", default: 1 << 30, .atLeast(1 << 20), .bytes,
        meaning: "the bytes of memory for all requests that are being received or processed; at the limit,"
            + " requests wait; if not set, at most an eighth of `dmq.memory.bytes`")
    public static let logFormat = BrokerSetting<LogFormatChoice>(
        "dmq.log.format", default: .text,
        meaning: "the format of the node's log messages: text with key=value fields, or JSON")
    public static let logLevel = BrokerSetting<LogLevelChoice>(
        "dmq.log.level", default: .info, .any, .none, .clusterWide,
        meaning: "the lowest level of log messages that the node writes")

    static let node = SettingFamily(
        title: "The node",
        introduction:
            "Without any settings, a node is a one-node cluster with its data below the working directory.",
        settings: [
            processRoles.descriptor, nodeID.descriptor, brokerID.descriptor, rack.descriptor,
            logDirectories.descriptor, logDirectory.descriptor, metadataLogDirectory.descriptor,
            journalDirectory.descriptor, lostJournals.descriptor,
            lanes.descriptor, backEnd.descriptor, memoryBytes.descriptor, requestMemoryBytes.descriptor,
            logFormat.descriptor, logLevel.descriptor,
        ])
}

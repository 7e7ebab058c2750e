import Testing

/// What can go wrong in a cluster of whole nodes. Each kind can be chosen alone.
enum ClusterFault: String, CaseIterable, CustomTestStringConvertible {
    // Processes and machines
    case kill = "processes are killed"
    case stop = "nodes are stopped in order"
    case pause = "processes stand still for a while"
    case losePower = "machines lose their power"
    case loseAllPower = "all machines lose their power at once"
    case crashInChange = "the power goes in the middle of a change on the disk"
    case failCoordinator = "coordinators fail during a commit"

    // The network
    case isolate = "machines are cut off from all others"
    case cutOneWay = "machines are cut off from some others, in one direction or both"
    case bridge = "two parts of the cluster see each other only through one machine"
    case firewall = "machines cannot connect to some others, which can connect to them"
    case flap = "the links of a machine fail and return, again and again"
    case delay = "packets are late, and connections overtake each other"
    case reset = "connections are reset, and what is on its way is lost"
    case repeatRequests = "requests arrive twice, the second time late"
    case loseResponses = "producers lose the responses to all batches in flight"

    // Disks and clocks
    case slowDisk = "disks are slow"
    case stallDisk = "disks stall again and again"
    case hangDisk = "disks hang"
    case fullDisk = "disks are full"
    case failWrite = "writes fail"
    case failSync = "syncs fail"
    case loseWrite = "a disk loses writes, or puts them into wrong places"
    case flipBits = "a disk flips bits"
    case shortenLogs = "all machines lose their power, and one of them the ends of its logs"
    case wipe = "machines get empty disks"
    case jumpClock = "wall clocks jump"
    case compact = "logs begin new segments and are compacted all the time"

    // Operators
    case addPartitions = "the topic gets partitions while clients write to them"
    case moveLeader = "leaders are moved"
    case moveReplica = "replicas are moved"
    case changeVoters = "controllers leave the quorum and come back"
    case deleteRecords = "records are deleted"
    case deleteKeys = "keys are deleted while a node is away for longer than tombstones are kept"
    case deleteTopic = "a topic is deleted and created again while it is compacted"
    case moveLog = "logs move between log directories"
    case moveLane = "partitions move between lanes"

    /// Whether a node ends without closing its logs.
    var isCrash: Bool { [.kill, .losePower, .loseAllPower, .crashInChange].contains(self) }

    var testDescription: String { rawValue }
}

package import SystemIO

/// The threads of a node that wait for disks, so that no lane does.
package typealias BlockingWork = SerialWorkers<BlockingResource>

/// What a job of `BlockingWork` waits for. Each has a queue of its own, so a slow disk delays only the jobs
/// that use it.
package enum BlockingResource: Hashable, Sendable {
    /// A log directory, for its checkpoints and for removing files.
    case maintenance(of: String)
    /// A log directory, for the jobs of `FileWorker`. These are short, and partitions may wait for them, so
    /// they do not queue behind the removal of large files.
    case logFiles(of: String)
    /// The log directories that the response to a request waits for.
    case directories(Set<String>)
    /// A log directory, for reads of what is not in the page cache.
    case reads(of: String)
    /// A log directory, for the small reads of look-ups and coordinators, which must not queue behind
    /// backfills.
    case lookUps(in: String)
    /// A log directory, for the scrubber, which rests between its reads.
    case scrubs(of: String)
    /// A log directory, for checks of suspect segments and for repairs.
    case repairs(in: String)
    /// A log directory, for reading and removing its stray folders.
    case strays(in: String)
    /// The `DiskMonitor` of a log directory, which waits for time to pass.
    case watch(of: String)
    /// A log directory, for its `DiskProbe`.
    case probes(of: String)
    /// A log directory, for measuring its free space, which must not queue behind other work.
    case space(of: String)
    /// The kernel, for its figures about memory.
    case pageCacheSize
    case metadataSnapshots
    /// The processor, for the balancer's plans.
    case planning
    /// The processor, for replays of `_schemas` and for look-ups, which must not wait for `schemaChecks`.
    case schemaState
    /// The processor, for parsing and comparing the schemas of calls.
    case schemaChecks
    /// The processor, for validating the records of a lane's partitions.
    case recordChecks(lane: Int)
    /// The processor, for the checks of one topic that would delay the other `recordChecks`.
    case costlyRecordChecks(thread: Int)
    /// The processor, for validating compressed batches that would take too long on their lane.
    case decompression(thread: Int)
    /// The processor, for giving batches the codec of their topic, which must not delay `decompression`.
    case recompression(thread: Int)
    /// The processor, for large responses and sums over snapshots.
    case listings
    /// The processor, for large Metadata responses, which all clients may ask for at the same time.
    case topicListings(thread: Int)
    case certificates
}

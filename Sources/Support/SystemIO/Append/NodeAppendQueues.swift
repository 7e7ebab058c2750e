public import Base

/// Makes the append queues of a node's lanes, within one bound on their threads.
///
/// With several devices the queues use `DeviceThreads`, whatever the back end. The workers of io_uring cannot
/// be kept apart by device: all rings of a thread share them, and buffered writes wait for each other if the
/// hashes of their inodes are equal.
public struct NodeAppendQueues {
    /// The most threads of each kind.
    struct Shares {
        let syncsOfDevice: Int
        let writesOfDevice: Int
        let workersOfRing: Int

        /// For all lanes and devices together. One device takes at most a third for its syncs, which fills
        /// the queue of a fast drive and leaves threads to the rest of a node in a container.
        static let threadLimit = 192

        init(laneCount: Int, deviceCount: Int) {
            let third = Self.threadLimit / 3
            syncsOfDevice = max(min(8 * laneCount, third, 2 * third / deviceCount), 1)
            writesOfDevice = max(min(2 * laneCount, third / deviceCount), 1)
            // The kernel starts workers eagerly, so rings get the last third only to have two each.
            workersOfRing = max(2 * third / laneCount, min(Self.threadLimit / laneCount, 2), 1)
        }
    }

    private let choice: AppendQueueChoice
    private let deviceCount: Int
    private let shares: Shares
    private let threads: DeviceThreads

    /// - Parameter paths: the log directories, including that of the metadata log. They need not exist yet.
    public init(_ choice: AppendQueueChoice, laneCount: Int, paths: [String]) {
        self.choice = choice
        deviceCount = max(Set(paths.map(PosixFileSystem().device(at:))).count, 1)
        shares = Shares(laneCount: laneCount, deviceCount: deviceCount)
        threads = DeviceThreads(syncLimit: shares.syncsOfDevice, writeLimit: shares.writesOfDevice)
    }

    /// See `AppendQueues.make`.
    public func make(log: Logger) throws(IOError) -> any AppendQueue {
        guard deviceCount > 1 else {
            return try AppendQueues.make(
                choice, log: log, threads: threads, workerLimit: shares.workersOfRing)
        }
        log.log(.info, "each disk has its own threads for appends", [LogField("disks", deviceCount)])
        return try EpollAppendQueue(threads, threadUse: .forAllCalls)
    }
}

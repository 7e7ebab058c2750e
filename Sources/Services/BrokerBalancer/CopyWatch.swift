internal import Balancing
internal import Base
internal import ClusterMetadata
internal import KafkaProtocol
internal import RecordFormat

/// The balancer's copies in flight, with their progress and their throttle. The metadata say which they are,
/// so a new controller takes them over. Times are milliseconds of the lane's clock.
struct CopyWatch {
    private(set) var running: [TopicPartition: RunningCopy] = [:]
    private(set) var throttle = CopyThrottle()
    /// Since the last step of the throttle.
    private var produceCounts: (all: Int64, slow: Int64) = (0, 0)
    private var lastStep: Int64 = 0

    /// How often brokers report their copies, and the throttle is steered.
    static let stepMilliseconds: Int64 = 1_000
    /// After so long without copies, the rate that the last ones have reached means nothing.
    private static let memoryMilliseconds: Int64 = 30_000

    /// Follows the metadata of a partition.
    /// - Parameter image: nil if the partition was deleted.
    /// - Returns: the copy that has ended, in whatever way.
    mutating func noteChange(of partition: TopicPartition, _ image: PartitionImage?, now: Int64)
        -> RunningCopy?
    {
        guard let image, image.placement.isBalancing else { return running.removeValue(forKey: partition) }
        let leader = image.leader == PartitionImage.noLeader ? nil : image.leader
        var copy = RunningCopy(
            reason: MoveReason(code: image.placement.moveReason), sources: image.removingReplicas,
            targets: image.addingReplicas, leader: leader, now: now)
        if let known = running[partition], known.targets == copy.targets, known.sources == copy.sources {
            copy = known
        }
        copy.leader = leader
        copy.receivers = image.addingReplicas.filter { !image.inSyncReplicas.contains($0) }
        running[partition] = copy
        return nil
    }

    /// Takes sizes and progress from the reports.
    mutating func measure(_ table: LoadTable, _ image: MetadataImage, now: Int64) {
        for (partition, var copy) in running {
            guard let topicID = image.topics.id(named: partition.topic) else { continue }
            let entry = table[topicID, partition.partition]
            copy.byteCount = entry.copyByteCount(leader: copy.leader ?? PartitionImage.noLeader)
            let copied = copy.receivers.reduce(Int64(0)) { $0.addingSaturated(entry[$1]?.byteCount ?? 0) }
            copy.noteProgress(copiedByteCount: copied, now: now)
            running[partition] = copy
        }
    }

    /// The copies that move bytes now. The others wait for a broker, and keep no other copy from beginning.
    func flowing(_ image: MetadataImage) -> [RunningCopy] {
        running.values.filter { copy in
            copy.leader != nil && copy.receivers.contains { image.brokers[$0]?.isActive ?? false }
        }
    }

    // MARK: The throttle

    mutating func noteLatencies(_ report: ReportLoadRequest) {
        if running.isEmpty { return }
        produceCounts.all = produceCounts.all.addingSaturated(max(report.produceCount, 0))
        produceCounts.slow = produceCounts.slow.addingSaturated(max(report.slowProduceCount, 0))
    }

    /// The rates at which brokers receive copies.
    func rates(_ reports: LoadReports) -> [Int64] {
        Set(running.values.flatMap(\.receivers)).compactMap { reports.brokers[$0]?.copyBytesPerSecond }
    }

    mutating func steer(_ reports: LoadReports, now: Int64) {
        forgetOldRate(now: now)
        let counts = exchange(&produceCounts, with: (0, 0))
        let reached = rates(reports).max() ?? 0
        throttle.step(requestCount: counts.all, slowCount: counts.slow, reachedRate: reached)
        lastStep = now
    }

    private mutating func forgetOldRate(now: Int64) {
        if now - lastStep > Self.memoryMilliseconds { throttle = CopyThrottle() }
    }

    /// The rate at which a broker may receive copies; nil: no limit.
    mutating func limit(
        of broker: Int32, _ table: LoadTable, _ image: MetadataImage, floor: Int64, now: Int64
    ) -> Int64? {
        forgetOldRate(now: now)
        var growth: Int64 = 0
        var isRestoring = false
        // A replica that is in sync before the others of its copy counts against the rate too.
        for (partition, copy) in running where copy.targets.contains(broker) {
            guard let topicID = image.topics.id(named: partition.topic) else { continue }
            growth = growth.addingSaturated(table[topicID, partition.partition].bytesIn.current)
            isRestoring = isRestoring || copy.sources.contains { image.brokers[$0]?.isActive != true }
        }
        return throttle.limit(growth: growth, floor: floor, isRestoring: isRestoring)
    }
}

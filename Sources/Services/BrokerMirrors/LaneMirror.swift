internal import Base
internal import BrokerCore
internal import ClusterMetadata
internal import KafkaProtocol
internal import LogStorage
internal import Mirror
internal import RecordFormat
internal import Replication
internal import Settings

/// The partitions of one mirror that a lane leads. Hands those that follow to the fetchers of their source
/// brokers, and does the leader's part of the other stages.
final class LaneMirror {
    let core: LaneCore
    let throttle: ReplicationThrottle
    private(set) var source: SourceCluster
    /// The last metadata of the source.
    private(set) var view: SourceView?
    private(set) var partitions: [TopicPartition: MirroredPartition] = [:]
    private unowned let broker: BrokerLane
    private let name: String
    private var isPaused: Bool
    private var fetchers: [Int32: SourceFetcher] = [:]
    private let log: BoundedLog
    /// Separate loops, so that a failover does not wait for a source that is silent.
    private lazy var routing = MirrorLoop(core.lane) { [unowned self] in route($0) }
    private lazy var upkeep = MirrorLoop(core.lane) { [unowned self] in tendLogs($0) }

    /// The pause before another attempt grows within this range as long as the trouble lasts.
    private static let retryMilliseconds: ClosedRange<Int64> = 50...1_000

    init(_ mirror: MirrorImage, throttle: ReplicationThrottle, _ broker: BrokerLane) {
        self.broker = broker
        self.throttle = throttle
        core = broker.core
        name = mirror.name
        isPaused = mirror.phase == .paused
        source = SourceCluster(mirror, broker)
        log = BoundedLog(broker.core.logger)
    }

    func end() {
        routing.end()
        upkeep.end()
        source.close()
        for fetcher in fetchers.values { fetcher.end() }
        partitions = [:]
    }

    // MARK: Metadata

    func takeDefinition(_ mirror: MirrorImage) {
        let wasPaused = exchange(&isPaused, with: mirror.phase == .paused)
        if wasPaused == isPaused, source.serves(mirror) { return }
        for fetcher in fetchers.values { dissolve(fetcher) }
        source.close()
        routing.end()
        source = SourceCluster(mirror, broker)
        routing = MirrorLoop(core.lane) { [unowned self] in route($0) }
        routing.wake()
    }

    func lead(_ leader: LeaderReplica, of topic: MirroredTopic) {
        let place = leader.partition
        let stored = topic.stopReason(of: place.partition)
        if let known = partitions[place], known.leader !== leader || (known.isStopStored && stored == nil) {
            remove(place)
        }
        let partition = partitions[place] ?? MirroredPartition(leader, now: core.monotonicTime)
        partitions[place] = partition
        partition.takeState(topic, now: core.monotonicTime)
        if !partition.stage.follows || stored != nil { partition.fetcher?.remove(partition) }
        if partition.fetcher == nil { routing.wake() }
        if partition.stage.isPassing { upkeep.wake() }
    }

    func remove(_ place: TopicPartition) {
        if let partition = partitions.removeValue(forKey: place) { partition.fetcher?.remove(partition) }
    }

    /// A log that is leaving the lane has to come to rest, and one that has left belongs to another thread.
    func mayChange(_ partition: MirroredPartition) -> Bool {
        partition.leader.isLeading && broker.outgoing[partition.name]?.isCommitted != true
            && partition.leader.log.directory.activity.pace != .hanging
    }

    func reports() -> [MirrorProgressResponse.Topic] {
        var topics: [TopicID: MirrorProgressResponse.Topic] = [:]
        let now = core.monotonicTime
        for partition in partitions.values where partition.leader.isLeading {
            let id = partition.leader.topicID
            topics[id, default: .init(topicID: id, stage: partition.stage.rawValue)].partitions.append(
                partition.report(isPaused: isPaused, now: now))
        }
        return Array(topics.values)
    }

    // MARK: Finding the source's leaders

    func readSourceMetadata() { routing.wake() }

    private var unrouted: [MirroredPartition] {
        for partition in partitions.values where !partition.leader.isLeading { remove(partition.name) }
        return partitions.values.filter {
            $0.fetcher == nil && $0.stage.follows && $0.stopReason == nil && !$0.isBusy
        }
    }

    private func route(_ finish: @escaping MirrorLoop.Finish) {
        if unrouted.isEmpty, fetchers.isEmpty { return finish(nil) }
        let asked = NameSet(partitions.keys.lazy.map(\.topic))
        source.describe(asked.sorted()) { [self] result in
            switch result {
            case .failure(let failure):
                for partition in unrouted { setAside(partition, because: failure.description) }
            case .success(let view):
                self.view = view
                if isPaused { return measureLag(view, finish) }
                leaveReplacedLeaders(view)
                for partition in unrouted where asked.contains(partition.name.topic) {
                    route(partition, view)
                }
                for node in fetchers.keys.sorted() { fetchers[node]?.fetch() }
                source.askAnotherBroker()
            }
            finish(Int64(core.settings[BrokerSettings.mirrorMetadataMilliseconds]))
        }
    }

    private func route(_ partition: MirroredPartition, _ view: SourceView) {
        if view.topics[partition.name.topic]?.replaces(partition.sourceID) == true {
            return stop(partition, because: "the topic was deleted and created again at the source")
        }
        guard mayChange(partition) else { return setAside(partition) }
        if partition.copy?.end != partition.leader.log.logEndOffset { readLastBatch(partition) }
        guard partition.copy != nil else { return setAside(partition) }
        do throws(MirrorFailure) {
            let leader = try view.leader(of: partition.name)
            let fetcher = fetchers[leader.node] ?? SourceFetcher(leader.node, self)
            fetchers[leader.node] = fetcher
            partition.sourceEpoch = leader.epoch
            partition.copy?.doubt()
            fetcher.add(partition)
        } catch {
            setAside(partition, because: error.description)
        }
    }

    /// A leader that is cut off from its cluster may go on answering, without records and without an error.
    private func leaveReplacedLeaders(_ view: SourceView) {
        for partition in partitions.values {
            guard let fetcher = partition.fetcher, let leader = try? view.leader(of: partition.name) else {
                continue
            }
            if leader.node != fetcher.node, leader.epoch >= partition.sourceEpoch {
                fetcher.remove(partition)
            }
        }
    }

    private func readLastBatch(_ partition: MirroredPartition) {
        let (leader, end) = (partition.leader, partition.leader.log.logEndOffset)
        partition.copy = nil
        guard leader.log.writtenEndOffset == end else { return }
        partition.isBusy = true
        core.coldReads.complete({ access throws(ReplicaError) in try leader.lastBatch(access) }) {
            [self] result in
            partition.isBusy = false
            switch result {
            case .success(let last):
                partition.copy = PartitionCopy(end: end, last: last)
                routing.wake()
            case .failure(let error): setAside(partition, because: "\(error)")
            }
        }
    }

    /// A paused mirror fetches nothing, but still tells how much it lacks.
    private func measureLag(_ view: SourceView, _ finish: @escaping MirrorLoop.Finish) {
        source.listOffsets(.latest, of: unrouted.map(\.name), view) { [self] ends in
            for partition in unrouted {
                guard let end = ends[partition.name] else { continue }
                partition.lag.noteEnds(
                    source: end, copy: partition.leader.log.logEndOffset, at: core.monotonicTime)
            }
            finish(Int64(core.settings[BrokerSettings.mirrorMetadataMilliseconds]))
        }
    }

    // MARK: Trouble

    /// Takes a partition out of its fetcher until the source's metadata have been read again.
    func setAside(_ partition: MirroredPartition, because reason: String? = nil) {
        partition.fetcher?.remove(partition)
        let now = core.monotonicTime
        let since = partition.trouble?.since ?? now
        if let reason {
            if partition.trouble == nil {
                note(.info, "mirror tries again", partition, LogField("reason", reason))
            }
            partition.trouble = (MirrorFailure(reason).description, since)
        }
        let pauses = Self.retryMilliseconds
        routing.wake(
            afterMilliseconds: min(
                max((now - since).wholeMilliseconds / 2, pauses.lowerBound), pauses.upperBound))
    }

    func dissolve(_ fetcher: SourceFetcher, because reason: String? = nil) {
        fetcher.end()
        for partition in fetcher.partitions.values { setAside(partition, because: reason) }
        fetchers[fetcher.node] = nil
        source.abandonFetch(at: fetcher.node)
    }

    func stop(_ partition: MirroredPartition, because reason: String) {
        partition.fetcher?.remove(partition)
        (partition.stopReason, partition.trouble) = (reason, nil)
        note(.error, "mirrored partition stopped", partition, LogField("reason", reason))
    }

    private func note(
        _ level: LogLevel, _ event: StaticString, _ partition: MirroredPartition, _ details: LogField...
    ) {
        let fields = [LogField("mirror", name), LogField("partition", partition.name)] + details
        log.write(level, event, now: core.lane.now, fields)
    }

    // MARK: Changes of logs

    func restart(_ partition: MirroredPartition, at offset: Offset) {
        let end = partition.leader.log.logEndOffset
        if end > partition.leader.log.logStartOffset, core.metadata.isProtected(topic: partition.name.topic) {
            let harm = "drop its records to go on at the source's log start"
            return stop(partition, because: TopicProtection.refusal(partition.name.topic, harm))
        }
        if offset > end, end > .zero {
            note(
                .warn, "the source has deleted records before they were copied", partition,
                LogField("from", end), LogField("to", offset))
        }
        truncate(partition) { () throws(LogError) in try partition.leader.restart(at: offset) }
    }

    /// Each log has a turn of its own, when it has the least to wait for.
    private func truncate(_ partition: MirroredPartition, _ work: @escaping () throws(LogError) -> Void) {
        partition.fetcher?.remove(partition)
        partition.isBusy = true
        let (log, stage) = (partition.leader.log, partition.stage)
        let step = { [self] () -> Void in
            (partition.isBusy, partition.copy) = (false, nil)
            guard partitions[partition.name] === partition else { return }
            do throws(LogError) {
                if partition.stage == stage, mayChange(partition) { try work() }
                // The partition stays busy until the truncation is durable.
                partition.isBusy = true
                guard partition.leader.isLeading else { return resume(partition) }
                log.whenSettled { [self] in resume(partition) }
            } catch .awaitsFileWork {
                truncate(partition, work)
            } catch {
                setAside(partition, because: "\(error)")
            }
        }
        log.whenSettled { if partition.leader.isLeading { log.fileWork.after(step) } else { step() } }
    }

    private func resume(_ partition: MirroredPartition) {
        partition.isBusy = false
        if partitions[partition.name] === partition { setAside(partition) }
    }

    func followLogStart(_ start: Offset, of partition: MirroredPartition) {
        // A protected copy loses records only by its own retention.
        if start > partition.sourceStart, core.metadata.isProtected(topic: partition.name.topic) { return }
        partition.sourceStart = start
        if start > partition.leader.log.logStartOffset {
            upkeep.wake(afterMilliseconds: Self.retryMilliseconds.lowerBound)
        }
    }

    /// Repeated until the stage has passed, because a failed write can undo what was done.
    private func tendLogs(_ finish: MirrorLoop.Finish) {
        var isDone = true
        for partition in partitions.values where partition.leader.isLeading {
            let leader = partition.leader
            let isStartBehind =
                min(partition.sourceStart, leader.log.logEndOffset) > leader.log.logStartOffset
            guard partition.stage.isPassing || isStartBehind else { continue }
            isDone = false
            guard mayChange(partition), !partition.isBusy else { continue }
            if isStartBehind { try? leader.followLogStart(partition.sourceStart) }
            if partition.stage == .aborting, leader.log.openTransactionCount > 0 {
                partition.abortTransactions(core)
            }
            if partition.stage == .cutting,
                let end = core.metadata.mirrors.topics[leader.topicID]?.end(of: partition.name.partition),
                end.offset < leader.log.logEndOffset
            {
                truncate(partition) { () throws(LogError) in try leader.cut(to: end.offset) }
            }
        }
        finish(isDone ? nil : Self.retryMilliseconds.lowerBound)
    }
}

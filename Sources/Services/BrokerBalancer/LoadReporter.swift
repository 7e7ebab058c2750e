internal import Balancing
internal import Base
internal import BrokerCore
internal import ClusterMetadata
internal import KafkaProtocol
internal import LogStorage
internal import NodeLinks
internal import RecordFormat
internal import Replication
internal import SystemIO
internal import Transport

/// Sends what the lanes have measured to the balancer of the active controller, and does what the response
/// says: it throttles copies, and moves replicas between lanes and log directories. On the first lane.
///
/// A new controller gets all replicas, and from then on those that have changed.
final class LoadReporter {
    private struct Key: Hashable {
        let topicID: TopicID
        let partition: Int32
    }

    private let core: LaneCore
    private unowned let host: ControllerHost
    /// Nil until the broker serves.
    private weak var broker: BrokerLane?
    /// The latest load of each replica.
    private var replicas: [TopicID: [Int32: ReportLoadRequest.Partition]] = [:]
    private var unsent: Set<Key> = []
    /// The lanes that have yet to measure their replicas for the first time.
    private var unmeasured: Set<Int> = []
    /// By lane.
    private var copyRates: [Int: Int64] = [:]
    private var produceCounts: (all: Int64, slow: Int64) = (0, 0)
    /// The controller may lack any of the replicas.
    private var mustResend = true
    /// The report that empties `unsent` completes what the controller has.
    private var isResending = false
    private var isAsking = false
    private var hasNews = false
    private var timer: TimerID?
    private var backoff = Backoff(first: firstPause, longest: 10_000)
    private var lastReport: UInt64 = 0

    /// An idle broker reports this often, for its free space and to get its moves.
    static let idleMilliseconds: Int64 = 60_000
    /// Of one request, so that neither side is held up for long.
    private static let batchCount = 2000
    /// Lanes measure at the same moments. This collects them into one report.
    private static let lingerMilliseconds: Int64 = 20
    private static let firstPause: Int64 = 100
    private static let answerMilliseconds: Int64 = 10_000

    init(_ core: LaneCore, _ host: ControllerHost) {
        self.core = core
        self.host = host
    }

    func begin(_ broker: BrokerLane) {
        self.broker = broker
        unmeasured = Set(broker.siblings.all.indices)
        throttleCopies(to: CopyThrottle.initialRate)
    }

    func end() {
        broker = nil
        cancelTimer()
    }

    func noteLoad(_ load: LaneLoad) {
        for (topicID, partition) in load.changes where hasReplica(topicID, partition.partitionIndex) {
            replicas[topicID, default: [:]][partition.partitionIndex] = partition
            unsent.insert(Key(topicID: topicID, partition: partition.partitionIndex))
        }
        if load.isOfAll { unmeasured.remove(load.lane) }
        if let rate = load.copyBytesPerSecond { copyRates[load.lane] = rate }
        produceCounts.all &+= load.produceCounts.all
        produceCounts.slow &+= load.produceCounts.slow
        send(afterMilliseconds: Self.lingerMilliseconds)
    }

    private func hasReplica(_ topicID: TopicID, _ number: Int32) -> Bool {
        host.image.topics[topicID, number]?.replicas.contains(core.nodeID) ?? false
    }

    /// Forgets the replicas that this broker has no more.
    func forgetReplicas(_ delta: MetadataDelta) {
        for id in delta.deletedTopics.keys { replicas[id] = nil }
        for (id, change) in delta.topics where replicas[id] != nil {
            for number in change.partitions
            where core.metadata.topics[id, number]?.replicas.contains(core.nodeID) != true {
                replicas[id]?[number] = nil
            }
        }
    }

    /// Another controller may be active.
    func controllerFound() {
        mustResend = true
        backoff.reset()
        cancelTimer()
        send(afterMilliseconds: Self.firstPause)
    }

    /// Reports if the last report was long ago. A single node with one log directory has nothing to gain.
    func keepAlive() {
        if host.quorumMember.isAlone, core.logs.store.partitionDirectories.count == 1, !host.awaitsChange {
            return
        }
        if core.lane.now >= lastReport.adding(milliseconds: Self.idleMilliseconds) {
            send(afterMilliseconds: 0)
        }
    }

    // MARK: Sending

    private func cancelTimer() { if let old = timer.take() { core.lane.cancel(old) } }

    private func send(afterMilliseconds delay: Int64) {
        hasNews = true
        guard timer == nil, !isAsking, broker != nil, unmeasured.isEmpty else { return }
        timer = core.lane.schedule(afterMilliseconds: delay) { [weak self] in
            self?.timer = nil
            self?.send()
        }
    }

    private func send() {
        lastReport = core.lane.now
        if core.quorum.kafkaVersions != nil { return waitForBalancer() }
        switch host.route {
        case .unknown: retry()
        case .here: handleResponse(host.answer(takeReport()))
        case .node(let leader, let address):
            isAsking = true
            core.peers.ask(
                takeReport(), of: leader, at: address, .loadReports, milliseconds: Self.answerMilliseconds
            ) { [weak self] result in
                guard let self else { return }
                isAsking = false
                switch result {
                case .success(let answer): handleResponse(answer.body)
                case .failure(.unsupportedAPI): waitForBalancer()
                case .failure: retry()
                }
            }
        }
    }

    /// A controller without a balancer: copies that its predecessor began run freely.
    private func waitForBalancer() {
        throttleCopies(to: nil)
        mustResend = true
        send(afterMilliseconds: Self.idleMilliseconds)
    }

    private func retry() {
        mustResend = true
        send(afterMilliseconds: backoff.next())
    }

    private func takeReport() -> ReportLoadRequest {
        if exchange(&mustResend, with: false) {
            isResending = true
            for (id, partitions) in replicas {
                for number in partitions.keys { unsent.insert(Key(topicID: id, partition: number)) }
            }
        }
        var topics: [TopicID: [ReportLoadRequest.Partition]] = [:]
        for key in Array(unsent.prefix(Self.batchCount)) {
            unsent.remove(key)
            if let load = replicas[key.topicID]?[key.partition] {
                topics[key.topicID, default: []].append(load)
            }
        }
        let isComplete = isResending && unsent.isEmpty
        if isComplete { isResending = false }
        hasNews = !unsent.isEmpty
        let counts = exchange(&produceCounts, with: (0, 0))
        return ReportLoadRequest(
            brokerID: core.nodeID, brokerEpoch: host.membership.epoch, isComplete: isComplete,
            laneCount: Int16(clamping: core.configuration.laneCount), produceCount: counts.all,
            slowProduceCount: counts.slow, copyBytesPerSecond: copyRates.values.reduce(0, &+),
            directories: directories, topics: topics.map { .init(topicID: $0.key, partitions: $0.value) })
    }

    private var directories: [ReportLoadRequest.Directory] {
        core.logs.store.partitionDirectories.map { opened in
            let directory = opened.directory
            let space = directory.failure == nil ? directory.space : nil
            return ReportLoadRequest.Directory(
                directoryID: opened.properties.directoryID ?? .unassigned, path: directory.path,
                totalBytes: space?.total ?? 0,
                freeBytes: max((space?.available ?? 0).subtractingSaturated(directory.reserveByteCount), 0),
                acceptsReplicas: directory.failure == nil && !directory.lacksRoom
                    && !core.logs.cordonedPaths.contains(directory.path))
        }
    }

    // MARK: The response

    private func handleResponse(_ response: ReportLoadResponse) {
        guard response.errorCode == .none else {
            core.logger.log(.debug, "load not reported", [LogField("error", response.errorCode)])
            return retry()
        }
        backoff.reset()
        throttleCopies(to: response.copyBytesPerSecond < 0 ? nil : response.copyBytesPerSecond)
        for move in response.moves { carryOut(move) }
        if !response.moves.isEmpty {
            for lane in broker?.siblings.all ?? [] {
                lane.perform { $0.serviceIfRunning(BalancerService.self)?.sampleSoon() }
            }
        }
        if response.wantsComplete, !isResending { return retry() }
        if hasNews { send(afterMilliseconds: Self.lingerMilliseconds) }
    }

    private func throttleCopies(to rate: Int64?) {
        core.replicas.throttles.copies.steer(to: rate, now: core.monotonicTime)
    }

    /// A move that fails shows in the next report, as a replica that is where it was.
    private func carryOut(_ move: ReportLoadResponse.Move) {
        guard let broker, let topic = core.metadata.topics[move.topicID] else { return }
        let partition = TopicPartition(topic: topic.name, partition: move.partitionIndex)
        if move.lane >= 0 { return broker.moveToLane(partition, Int(move.lane)) }
        let directories = core.logs.store.partitionDirectories
        guard directories.indices.contains(Int(move.directory)) else { return }
        let path = directories[Int(move.directory)].directory.path
        broker.owner(of: partition).perform { _ = $0.mover.move(partition, to: path) }
    }
}

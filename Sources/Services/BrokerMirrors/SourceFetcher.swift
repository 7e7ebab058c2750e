internal import Base
internal import BrokerCore
internal import KafkaProtocol
internal import LogStorage
internal import Mirror
internal import NodeLinks
internal import RecordFormat
internal import Replication
internal import Settings
internal import SystemIO
internal import Transport

/// Fetches the partitions of one lane that one broker of the source leads, one request at a time.
final class SourceFetcher {
    let node: Int32
    private unowned let owner: LaneMirror
    private let core: LaneCore
    private var session = SourceSession()
    private(set) var partitions: [TopicPartition: MirroredPartition] = [:]
    /// Those that wait for their followers.
    private var held: [MirroredPartition] = []
    private var isWaiting = false
    private var isEnded = false
    private(set) var lastResponseTime: Duration?
    /// Since when a quota of the source has kept all responses empty.
    private(set) var throttledSince: Duration?

    /// How long a fetch waits for records. A partition that joins the session waits as long at worst.
    static let waitMilliseconds: Int64 = 500
    private static let heldMilliseconds: Int64 = 5
    /// Under a throttle, responses are about this many to a second.
    private static let throttledResponseCount: Int64 = 10

    init(_ node: Int32, _ owner: LaneMirror) {
        self.node = node
        self.owner = owner
        core = owner.core
    }

    /// The next `fetch` includes the partition.
    func add(_ partition: MirroredPartition) {
        partitions[partition.name] = partition
        partition.fetcher = self
        want(partition)
    }

    func remove(_ partition: MirroredPartition) {
        partition.updateLag()
        partition.fetcher = nil
        partitions[partition.name] = nil
        session.want(nil, of: partition.name)
    }

    func end() { isEnded = true }

    private func want(_ partition: MirroredPartition) {
        guard partition.fetcher === self, let offset = partition.copy?.fetchOffset else { return }
        guard owner.mayChange(partition) else { return owner.setAside(partition) }
        guard partition.claimRoom() else {
            held.append(partition)
            return session.want(nil, of: partition.name)
        }
        session.want(
            .init(topicID: partition.sourceID, leaderEpoch: partition.sourceEpoch, offset: offset),
            of: partition.name)
    }

    /// Sends the next request, unless one is under way.
    func fetch() {
        if isWaiting || isEnded { return }
        for partition in exchange(&held, with: []) { want(partition) }
        if partitions.isEmpty { return owner.dissolve(self) }
        isWaiting = true
        let throttled = owner.throttle.pause(now: core.monotonicTime)?.wholeMilliseconds
        if throttled != nil || held.count >= partitions.count {
            core.lane.schedule(afterMilliseconds: throttled ?? Self.heldMilliseconds) { [self] in resume() }
            return
        }
        let share = (owner.throttle.rate ?? .max) / Self.throttledResponseCount
        let limit = Int64(core.settings[BrokerSettings.mirrorFetchBytes])
        let wait = held.isEmpty ? Self.waitMilliseconds : Self.heldMilliseconds
        let request = session.nextRequest(
            waitMilliseconds: Int32(wait), byteCount: Int32(max(1, min(share, limit))))
        owner.source.ask(request, session.versions, of: node, waitMilliseconds: wait) { [self] result in
            if isEnded { return }
            switch result {
            case .success(let answer): takeResponse(answer)
            case .failure(let failure): owner.dissolve(self, because: failure.description)
            }
        }
    }

    private func resume() {
        isWaiting = false
        fetch()
    }

    private func takeResponse(_ answer: Answer<FetchResponse>) {
        // A new fetcher would compare the last batches again. Under a low throttle that takes so long that
        // the source evicts the next session too.
        if answer.body.errorCode.needsNewFetchSession, session.restart() { return resume() }
        guard answer.body.errorCode == .none else {
            return owner.dissolve(self, because: "the source answers \(answer.body.errorCode.name)")
        }
        let (now, frame) = (core.monotonicTime, answer.frame)
        session.noteResponse(sessionID: answer.body.sessionID)
        // Kafka empties a response that exceeds a quota, which says nothing about new records.
        let pause = Int64(answer.body.throttleTimeMilliseconds)
        let isWithheld = pause > 0 && answer.body.responses.isEmpty
        throttledSince = isWithheld ? throttledSince ?? now : nil
        var outOfRange: [MirroredPartition] = []
        for topic in answer.body.responses {
            let topicName = session.name(of: topic)
            for data in topic.partitions {
                let name = TopicPartition(topic: topicName, partition: data.partitionIndex)
                guard let partition = partitions[name], session.isCurrent(name) else { continue }
                let range = data.records?.range ?? 0..<0
                let start = frame.range.lowerBound + range.lowerBound
                owner.throttle.record(range.count, now: now)
                if takeRecords(BufferSlice(frame.buffer, start..<start + range.count), data, partition, now)
                    == .findLogStart
                {
                    outOfRange.append(partition)
                }
            }
        }
        if !isWithheld { lastResponseTime = now }
        if !outOfRange.isEmpty { return findLogStarts(outOfRange) }
        if pause <= 0 { return resume() }
        core.lane.schedule(afterMilliseconds: pause) { [self] in resume() }
    }

    private func takeRecords(
        _ records: BufferSlice, _ data: FetchResponse.PartitionData, _ partition: MirroredPartition,
        _ now: Duration
    ) -> PartitionCopy.Step {
        partition.updateLag()
        // After a failed write the log ends earlier than the copy.
        guard owner.mayChange(partition), var copy = partition.copy,
            copy.end == partition.leader.log.logEndOffset
        else {
            owner.setAside(partition)
            return .none
        }
        copy.gapLimit = partition.gapLimit(core)
        // An append verifies checksums too, but refuses all batches for one. The next attempt copies those
        // before the damage. A comparison or a restart of the log must not rest on a damaged batch either.
        let damage = copy.isConfirmed && partition.trouble == nil ? nil : copy.firstDamage(in: records.bytes)
        if let damage, damage.position == 0 {
            owner.setAside(partition, because: damage.reason)
            return .none
        }
        let step = copy.takeResponse(
            data.errorCode, highWatermark: data.highWatermark,
            records: records.bytes.extracting(0..<(damage?.position ?? records.byteCount)))
        partition.copy = copy
        if case .append(let range, let last, let count) = step {
            let start = records.range.lowerBound + range.lowerBound
            do throws(LogError) {
                try partition.append(
                    BufferSlice(records.buffer, start..<start + range.count), last: last,
                    sourceEnd: data.highWatermark)
                core.metrics.noteAppend(
                    topic: partition.leader.topicNumber, recordCount: count, byteCount: range.count,
                    last.attributes.codec ?? CompressionCodec.none)
            } catch .awaitsFileWork {
                owner.setAside(partition)
            } catch {
                owner.setAside(partition, because: "\(error)")
            }
        }
        carryOut(step, partition)
        if let damage, partition.fetcher === self { owner.setAside(partition, because: damage.reason) }
        guard data.errorCode == .none, copy.isConfirmed else { return step }
        partition.lag.noteEnds(source: data.highWatermark, copy: partition.leader.log.logEndOffset, at: now)
        if partition.fetcher === self {
            partition.trouble = nil
            owner.followLogStart(data.logStartOffset, of: partition)
        }
        return step
    }

    private func carryOut(_ step: PartitionCopy.Step, _ partition: MirroredPartition) {
        switch step {
        case .none, .append: want(partition)
        case .findLogStart: break
        case .restart(let offset): owner.restart(partition, at: offset)
        case .retry(let reason): owner.setAside(partition, because: reason)
        case .stop(let reason): owner.stop(partition, because: reason)
        }
    }

    /// Kafka does not tell the log start together with OFFSET_OUT_OF_RANGE.
    private func findLogStarts(_ asked: [MirroredPartition]) {
        guard let view = owner.view else { return resume() }
        owner.source.listOffsets(.earliest, of: asked.map(\.name), view) { [self] starts in
            if isEnded { return }
            let patience = Duration.milliseconds(owner.source.timeoutMilliseconds)
            for partition in asked where partition.fetcher === self && session.isCurrent(partition.name) {
                let step = starts[partition.name].flatMap {
                    partition.copy?.takeLogStart($0, now: core.monotonicTime, patience: patience)
                }
                carryOut(step ?? .retry("the source does not tell its log start"), partition)
            }
            resume()
        }
    }
}

internal import Base
internal import KafkaProtocol
internal import NodeLinks
internal import RecordFormat
internal import SystemIO
internal import Transport

/// Fetches the partitions of a consumer ahead of its reader, with one request to each broker at a time. On
/// the client's lane.
final class Fetcher: ClientMember, @unchecked Sendable {
    // @unchecked: what changes is touched on the client's lane only.

    /// A correct broker sends an early, empty response now and then: for a new session, or after a partition
    /// has moved. After more than this number in a row the client pauses, or both sides would be busy for
    /// nothing.
    private static let hastyAnswerLimit = 4

    let core: ClientCore
    let configuration: ConsumerConfiguration
    let queue: FetchQueue
    var assigned: [TopicPartition: AssignedPartition] = [:]
    /// Counts assignments: responses to requests of an earlier one are dropped.
    var assignment: UInt64 = 0
    private var sources: [Int32: FetchSource] = [:]
    private let links: FetchLinks
    private var wakeTimer: TimerID?
    private var wakeAt = UInt64.max
    private var waitTimer: TimerID?
    private var isClosed = false

    init(_ core: ClientCore, _ configuration: ConsumerConfiguration, _ queue: FetchQueue) {
        self.core = core
        self.configuration = configuration
        self.queue = queue
        links = FetchLinks(core)
    }

    func start() {
        core.join(self)
        core.metadata.listen(self) { [weak self] in self?.pump() }
    }

    // MARK: Assignment

    /// Replaces the assigned partitions.
    /// - Parameter number: of the assignment, from the queue.
    func assign(_ partitions: [TopicPartition: StartPosition], _ number: UInt64) {
        assignment = number
        assigned = [:]
        add(partitions)
    }

    /// Adds partitions to the assigned ones.
    /// - Parameter epochs: the leader epoch of the record before each start offset, where it is known.
    func add(_ partitions: [TopicPartition: StartPosition], epochs: [TopicPartition: LeaderEpoch] = [:]) {
        for (partition, start) in partitions where assigned[partition] == nil {
            assigned[partition] = AssignedPartition(start, epoch: epochs[partition] ?? .none)
        }
        for topic in NameSet(partitions.keys.map(\.topic)) {
            let number = assignment
            core.metadata.topic(topic, milliseconds: configuration.topicMilliseconds, mayCreate: false) {
                [weak self] result in
                guard let self, number == assignment else { return }
                switch result {
                case .success(let description): check(description)
                case .failure(let error): queue.put(.failure(error), assignment)
                }
            }
        }
        pump()
    }

    private func check(_ description: TopicDescription) {
        for partition in assigned.keys where partition.topic == description.name {
            if !description.partitions.contains(where: { $0.partition == partition.partition }) {
                assigned[partition]?.isBroken = true
                queue.put(
                    .failure(
                        .unknownPartition(
                            topic: partition.topic, partition: partition.partition,
                            reason: "it has \(description.partitions.count) partitions")),
                    assignment)
            }
        }
        pump()
    }

    /// The offsets after everything that was fetched, including records that the reader has not taken.
    func positions(_ completion: ([TopicPartition: Offset]) -> Void) {
        completion(assigned.compactMapValues(\.position))
    }

    /// Stops fetching partitions.
    func remove(_ partitions: Set<TopicPartition>) {
        for partition in partitions { assigned[partition] = nil }
        _ = queue.drop(partitions)
    }

    /// Moves a partition to another position, also after a final error.
    func seek(_ partition: TopicPartition, to start: StartPosition, epoch: LeaderEpoch) {
        guard let known = assigned[partition] else { return }
        var state = AssignedPartition(start, epoch: epoch)
        state.isPaused = known.isPaused
        state.end = known.end
        assigned[partition] = state
        _ = queue.drop([partition])
        pump()
    }

    /// Pauses or resumes partitions. Records that the reader has not taken are fetched again when it resumes.
    func setPaused(_ isPaused: Bool, _ partitions: Set<TopicPartition>) {
        let dropped = isPaused ? queue.drop(partitions) : [:]
        for partition in partitions {
            assigned[partition]?.isPaused = isPaused
            if let position = dropped[partition] { assigned[partition]?.move(to: position) }
        }
        pump()
    }

    /// For each partition the offset of the next record that the reader gets, and the end of the records that
    /// it may get, nil before the first response.
    func progress() -> [TopicPartition: (position: Offset, end: Offset?)] {
        let waiting = queue.positions()
        var progress: [TopicPartition: (position: Offset, end: Offset?)] = [:]
        for (partition, state) in assigned {
            if let position = waiting[partition] ?? state.position {
                progress[partition] = (position, state.end)
            }
        }
        return progress
    }

    // MARK: Fetching

    /// Sends a request to each broker that leads an assigned partition and has none in flight.
    func pump() {
        if isClosed || assigned.isEmpty { return }
        let now = core.lane.now
        var wanted: [Int32: [TopicPartition: FetchSession.Entry]] = [:]
        var next = UInt64.max
        var isLeaderMissing = false
        var unresolved: [Int32: [TopicPartition]] = [:]
        var unvalidated: [Int32: [TopicPartition: LeaderEpoch]] = [:]
        for (partition, state) in assigned where !state.isBroken && !state.isResolving && !state.isPaused {
            guard let described = core.metadata.leader(of: partition), let leader = described.leader else {
                isLeaderMissing = isLeaderMissing || core.metadata.topics[partition.topic] != nil
                if let described = core.metadata.leader(of: partition) {
                    noteOutage(partition, described.missingLeader(of: partition.topic), since: now)
                }
                continue
            }
            if state.retryAt > now {
                next = min(next, state.retryAt)
                continue
            }
            guard let position = state.position else {
                unresolved[leader, default: []].append(partition)
                continue
            }
            let topicID = core.metadata.topics[partition.topic]?.id ?? .none
            if state.mustValidate(topicID, described.leaderEpoch) {
                unvalidated[leader, default: [:]][partition] = described.leaderEpoch
                continue
            }
            let closest = state.closest.flatMap {
                $0.until > now && core.metadata.brokers[$0.node] != nil ? $0.node : nil
            }
            wanted[closest ?? leader, default: [:]][partition] = FetchSession.Entry(
                offset: position, leaderEpoch: described.leaderEpoch, topicID: topicID)
        }
        for (node, partitions) in unresolved { resolve(partitions, at: node) }
        for (node, partitions) in unvalidated { next = min(next, validate(partitions, at: node)) }
        if queue.hasRoom {
            for (node, entries) in wanted {
                let source = sources[node]
                if source?.isBusy == true { continue }
                let moment = max(source?.retryAt ?? 0, links.throttleEnd(of: node))
                if moment > now {
                    next = min(next, moment)
                } else {
                    fetch(entries, from: node)
                }
            }
        }
        if isLeaderMissing { core.metadata.markStale() }
        if next != .max { arm(next) }
    }

    private func arm(_ moment: UInt64) {
        if let wakeTimer {
            if wakeAt <= moment { return }
            core.lane.cancel(wakeTimer)
        }
        wakeAt = moment
        let pause = max(moment.subtractingSaturated(core.lane.now).millisecondsRoundedUp, 1)
        wakeTimer = core.lane.schedule(afterMilliseconds: pause) { [weak self] in
            self?.wakeTimer = nil
            self?.pump()
        }
    }

    private func fetch(_ entries: [TopicPartition: FetchSession.Entry], from node: Int32) {
        guard let connection = links.link(to: node) else { return core.metadata.markStale() }
        let request = sources[node, default: FetchSource()].session.request(entries, configuration)
        sources[node]?.isBusy = true
        let number = assignment
        let asked = core.lane.now
        let hasIDs = !entries.values.contains { $0.topicID == .none }
        let newest: Int16 = hasIDs ? FetchRequest.versions.upperBound : 12
        let milliseconds = core.configuration.requestMilliseconds + configuration.waitMilliseconds
        core.send(
            request, to: connection, versions: 4...newest, milliseconds: milliseconds, isRepeatable: true
        ) {
            [weak self] result in
            guard let self else { return }
            sources[node]?.isBusy = false
            switch result {
            case .success(let answer):
                let isEmpty = !handleResponse(answer, from: node, entries, number)
                pace(node, isHasty: isEmpty && !hasWaited(since: asked))
            case .failure(let error):
                sources[node]?.session.reset()
                if error.isRetriable {
                    for partition in entries.keys { assigned[partition]?.closest = nil }
                    core.metadata.markStale()
                    for partition in entries.keys {
                        noteOutage(partition, error, since: asked)
                        pause(partition)
                    }
                } else {
                    for partition in entries.keys { fail(partition, error) }
                }
            }
            pump()
        }
    }

    /// Whether a response took about as long as the maximum wait time.
    private func hasWaited(since asked: UInt64) -> Bool {
        core.lane.now - asked >= UInt64.nanoseconds(milliseconds: configuration.waitMilliseconds) / 2
    }

    /// Slows down fetching from a broker that keeps sending empty responses at once.
    private func pace(_ node: Int32, isHasty: Bool) {
        if !isHasty {
            sources[node]?.hastyAnswers = 0
            sources[node]?.backoff = nil
            return
        }
        sources[node]?.hastyAnswers += 1
        if sources[node]?.hastyAnswers ?? 0 <= Self.hastyAnswerLimit { return }
        var backoff = sources[node]?.backoff ?? core.makeBackoff()
        sources[node]?.retryAt = core.lane.moment(afterMilliseconds: core.pause(&backoff))
        sources[node]?.backoff = backoff
    }

    /// - Returns: whether the response contained anything.
    private func handleResponse(
        _ answer: Answer<FetchResponse>, from node: Int32,
        _ entries: [TopicPartition: FetchSession.Entry], _ number: UInt64
    ) -> Bool {
        let body = answer.body
        guard body.errorCode == .none else {
            sources[node]?.session.reset()
            if body.errorCode.needsNewFetchSession { return false }
            let error = refusal(answer.node, "the partitions of a broker", body.errorCode)
            for partition in entries.keys {
                noteOutage(partition, error, since: core.lane.now)
                error.isRetriable ? pause(partition) : fail(partition, error)
            }
            core.metadata.markStale()
            return true
        }
        sources[node]?.session.answered(sessionID: body.sessionID)
        if number != assignment { return true }
        var brought = false
        var available = Set(entries.keys)
        for topic in body.responses {
            // The metadata may have another ID for the name by now.
            let name =
                answer.version >= 13
                ? entries.first { $0.value.topicID == topic.topicID }?.key.topic : topic.topic
            guard let name else { continue }
            for data in topic.partitions {
                let partition = TopicPartition(topic: name, partition: data.partitionIndex)
                guard let entry = entries[partition], let state = assigned[partition],
                    state.position == entry.offset, !state.isPaused
                else { continue }
                if data.errorCode == .none {
                    let isCommitted = configuration.isolation == .readCommitted
                    let end = isCommitted ? data.lastStableOffset : data.highWatermark
                    // A follower hears of commits later. Backups would take its end for a truncated log.
                    let isFollower = state.closest?.node == node
                    assigned[partition]?.end = isFollower ? max(end, state.end ?? end) : end
                }
                if data.preferredReadReplica >= 0 || data.errorCode != .none && state.closest?.node == node {
                    // The leader names a closer replica. One that refuses sends the consumer back to the
                    // leader.
                    let until = core.lane.moment(
                        afterMilliseconds: core.configuration.metadataAgeMilliseconds)
                    assigned[partition]?.closest =
                        data.errorCode == .none ? (data.preferredReadReplica, until) : nil
                    brought = true
                    continue
                }
                if data.errorCode != .none { available.remove(partition) }
                if handlePartitionData(data, partition, entry, answer) { brought = true }
            }
        }
        for partition in available { assigned[partition]?.outage = nil }
        return brought
    }

    /// - Returns: whether the partition has records or an error.
    private func handlePartitionData(
        _ data: FetchResponse.PartitionData, _ partition: TopicPartition, _ entry: FetchSession.Entry,
        _ answer: Answer<FetchResponse>
    ) -> Bool {
        if data.errorCode == .none {
            assigned[partition]?.hasFetched = true
            assigned[partition]?.backoff = nil
            guard let range = data.records?.range, !range.isEmpty else { return false }
            enqueueRecords(data, records: range, partition, entry, answer)
        } else if data.errorCode == .offsetOutOfRange {
            if assigned[partition]?.retryStart(expiredAt: entry.offset) != true {
                reset(partition, entry.offset)
            }
        } else {
            let error = refusal(answer.node, "\(partition)", data.errorCode)
            if error.isRetriable || data.errorCode == .fencedLeaderEpoch {
                core.metadata.markStale()
                let hint = LeaderHint(data, partition, answer.body.nodeEndpoints)
                noteOutage(partition, error, since: core.lane.now)
                // With a known new leader the next fetch follows at once.
                if hint.map({ core.metadata.applyLeaderHint($0) }) != true { pause(partition) }
            } else {
                fail(partition, error)
            }
        }
        return true
    }

    private func enqueueRecords(
        _ data: FetchResponse.PartitionData, records range: Range<Int>, _ partition: TopicPartition,
        _ entry: FetchSession.Entry, _ answer: Answer<FetchResponse>
    ) {
        let start = answer.frame.range.lowerBound
        let bytes = BufferSlice(
            answer.frame.buffer, (start + range.lowerBound)..<(start + range.upperBound))
        do throws(RecordBatchError) {
            guard let end = try FetchedRecords.end(of: bytes.bytes), end.offset > entry.offset else {
                return fail(
                    partition,
                    .malformed(
                        node: answer.node, api: .fetch,
                        reason:
                            "\(bytes.byteCount) bytes of \(partition) hold no batch behind \(entry.offset)"
                    ))
            }
            let previousEpoch = assigned[partition]?.epoch ?? .none
            assigned[partition]?.move(to: end)
            assigned[partition]?.validation = (entry.topicID, entry.leaderEpoch)
            core.configuration.observer?.recordsFetched(
                from: partition, byteCount: bytes.byteCount, nextOffset: end.offset,
                highWatermark: data.highWatermark)
            queue.put(
                .records(
                    FetchedRecords(
                        partition: partition, position: entry.offset, nextPosition: end.offset,
                        highWatermark: data.highWatermark, logStart: data.logStartOffset, bytes: bytes,
                        aborted: data.abortedTransactions ?? [],
                        checksChecksums: configuration.checksChecksums,
                        skipsAborted: configuration.isolation == .readCommitted,
                        lastStableOffset: data.lastStableOffset, previousEpoch: previousEpoch,
                        lastEpoch: end.epoch)),
                assignment)
        } catch {
            fail(partition, .corrupt(partition, entry.offset, error))
        }
    }

    private func refusal(_ broker: String, _ subject: String, _ code: ErrorCode) -> ClientError {
        .refused(broker: broker, api: .fetch, subject: subject, code: code, message: nil)
    }

    func noteOutage(_ partition: TopicPartition, _ error: ClientError, since: UInt64) {
        let begin = assigned[partition]?.outage?.since ?? since
        assigned[partition]?.outage = (error.concerning(partition), begin)
    }

    /// Partitions that could not be read for a time, with the latest error.
    func outages(ofMilliseconds milliseconds: Int64) -> [TopicPartition: ClientError] {
        let span = UInt64.nanoseconds(milliseconds: milliseconds)
        return assigned.compactMapValues { state in
            guard let (error, since) = state.outage, core.lane.now >= since.addingSaturated(span) else {
                return nil
            }
            return error
        }
    }

    func pause(_ partition: TopicPartition) {
        var backoff = assigned[partition]?.backoff ?? core.makeBackoff()
        assigned[partition]?.retryAt = core.lane.moment(afterMilliseconds: core.pause(&backoff))
        assigned[partition]?.backoff = backoff
    }

    /// Ends the wait `number` of the reader after a time. There is only one reader, so one timer is enough.
    func giveUp(_ number: UInt64, afterMilliseconds milliseconds: Int64) {
        if let waitTimer { core.lane.cancel(waitTimer) }
        let queue = self.queue
        waitTimer = core.lane.schedule(afterMilliseconds: milliseconds) { queue.giveUp(number) }
    }

    func fail(_ partition: TopicPartition, _ error: ClientError) {
        if assigned[partition] == nil { return }
        assigned[partition]?.isBroken = true
        queue.put(.failure(error), assignment)
    }

    func clientClosed() {
        if isClosed { return }
        isClosed = true
        queue.close()
        assigned = [:]
        links.close()
        core.metadata.stopListening(self)
    }
}

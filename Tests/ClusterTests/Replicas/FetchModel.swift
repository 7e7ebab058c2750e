import LogStorage
import RecordFormat
import SystemIO

@testable import Replication

/// What a leader remembers of a follower's fetches (KIP-227).
final class FetchSessionModel {
    var epoch: Int32 = 1
    var partitions = PartitionTable<ReplicaFetchPartition>()
    /// High watermark and log start that the follower has been told.
    var told: [TopicPartition: [Offset]] = [:]
}

/// A follower's fetch at the leader: answered when there is something to read, or time is up.
final class ParkedFetch: FetchWaiter {
    private unowned let broker: SimulatedBroker
    private let asked: [ReplicaFetchPartition]
    private let session: FetchSessionModel?
    private let sessionID: Int32
    /// Partitions without records to read: what is answered instead.
    private var refusals: [TopicPartition: FetchedPartition] = [:]
    private let reply: (ReplicaFetchResponse) -> Void
    private var mayWait: Bool
    private(set) var isAnswered = false

    /// - Parameter session: nil: everything is answered, changed or not.
    init(
        _ broker: SimulatedBroker, _ asked: [ReplicaFetchPartition], _ session: FetchSessionModel?,
        sessionID: Int32, mayWait: Bool, reply: @escaping (ReplicaFetchResponse) -> Void
    ) {
        self.broker = broker
        self.asked = asked
        self.session = session
        self.sessionID = sessionID
        self.mayWait = mayWait
        self.reply = reply
    }

    /// Tells the replicas how far the follower is, then reads.
    func begin(follower: Int32, brokerEpoch: Int64) {
        for part in asked {
            do throws(ReplicaError) {
                let leader = try broker.replicas.leader(
                    of: part.partition, leaderEpoch: part.currentLeaderEpoch)
                let simulation = broker.simulation
                let skips = simulation.bug == .skipsTruncation
                let progress = FollowerProgress(
                    nodeID: follower, brokerEpoch: brokerEpoch, fetchOffset: part.fetchOffset,
                    syncedEndOffset: simulation.bug == .claimsUnsynced ? nil : part.syncedEndOffset,
                    logStartOffset: part.logStartOffset,
                    lastFetchedEpoch: skips ? .none : part.lastFetchedEpoch)
                if let diverging = try leader.takeProgress(progress, now: simulation.now) {
                    refusals[part.partition] = answer(part, .diverging(diverging))
                } else {
                    simulation.plantMaximum(progress, at: leader)
                }
            } catch {
                refusals[part.partition] = refusal(part, error)
            }
        }
        read()
    }

    private func answer(_ part: ReplicaFetchPartition, _ result: FetchedPartition.Result) -> FetchedPartition
    {
        let log = broker.logs[part.partition]
        return FetchedPartition(
            partition: part.partition, highWatermark: log?.highWatermark ?? Offset(-1),
            logStartOffset: log?.logStartOffset ?? Offset(-1), result: result)
    }

    private func refusal(_ part: ReplicaFetchPartition, _ error: ReplicaError) -> FetchedPartition {
        switch error {
        case .log(_, .offsetOutOfRange): answer(part, .failed(.offsetOutOfRange))
        case .fencedLeaderEpoch: answer(part, .failed(.fencedLeaderEpoch))
        default: answer(part, .failed(.other))
        }
    }

    func isFinished(part: Int) -> Bool { isAnswered }

    func readAgain() { if !isAnswered { read() } }

    func timeOut() {
        mayWait = false
        readAgain()
    }

    func partitionAdvanced(part: Int) { broker.woken.append(self) }

    private func read() {
        var answers: [FetchedPartition] = []
        var hasRecords = false
        for part in asked {
            let one = refusals[part.partition] ?? read(part)
            if case .records(nil) = one.result {} else { hasRecords = true }
            answers.append(one)
        }
        if mayWait && !hasRecords {
            for (index, part) in asked.enumerated() {
                try? broker.replicas.leader(of: part.partition).wait(self, part: index, limit: .logEnd)
            }
            return
        }
        isAnswered = true
        reply(ReplicaFetchResponse(sessionID: sessionID, partitions: answers.filter(hasChanged)))
    }

    private func hasChanged(_ answer: FetchedPartition) -> Bool {
        guard let session else { return true }
        let offsets = [answer.highWatermark, answer.logStartOffset]
        defer { session.told[answer.partition] = offsets }
        if case .records(nil) = answer.result { return session.told[answer.partition] != offsets }
        return true
    }

    private func read(_ part: ReplicaFetchPartition) -> FetchedPartition {
        do throws(ReplicaError) {
            let leader = try broker.replicas.leader(of: part.partition, leaderEpoch: part.currentLeaderEpoch)
            if !part.wantsRecords { return answer(part, .records(nil)) }
            let limit = Int(broker.simulation.random.next() % 20_000)
            let read = try leader.read(from: part.fetchOffset, maximumByteCount: limit, limit: .logEnd)
            return answer(part, .records(try? read.slice.map(Self.copy)))
        } catch {
            return refusal(part, error)
        }
    }

    static func copy(_ slice: LogSlice) throws -> BufferSlice {
        let buffer = IOBuffer(byteCount: slice.byteCount)
        _ = try slice.file.read(into: buffer, 0..<slice.byteCount, at: slice.position)
        return BufferSlice(buffer)
    }
}

extension SimulatedBroker {
    /// A follower's request has come.
    func answer(
        _ request: ReplicaFetchRequest, follower: Int32, brokerEpoch: Int64,
        reply: @escaping (ReplicaFetchResponse) -> Void
    ) {
        guard request.kind == .poll else {
            let fetch = ParkedFetch(self, request.partitions, nil, sessionID: 0, mayWait: false, reply: reply)
            return fetch.begin(follower: follower, brokerEpoch: brokerEpoch)
        }
        var id = request.sessionID
        let session: FetchSessionModel
        if request.sessionEpoch == 0 {
            session = FetchSessionModel()
            lastSessionID += 1
            id = lastSessionID
            sessions[id] = session
        } else {
            // Now and then a session is thrown out for another.
            guard let known = sessions[id], known.epoch == request.sessionEpoch,
                !simulation.random.chance(1, in: 200)
            else { return reply(ReplicaFetchResponse(sessionID: 0, isSessionLost: true, partitions: [])) }
            known.epoch += 1
            session = known
        }
        for old in request.forgotten where session.partitions[old.partition]?.topicID == old.topicID {
            session.partitions[old.partition] = nil
        }
        for part in request.partitions { session.partitions[part.partition] = part }
        let fetch = ParkedFetch(
            self, Array(session.partitions.values), session, sessionID: id, mayWait: true, reply: reply)
        fetch.begin(follower: follower, brokerEpoch: brokerEpoch)
        if !fetch.isAnswered {
            simulation.schedule(self, after: ReplicationSimulation.fetchWait) { fetch.timeOut() }
        }
    }
}

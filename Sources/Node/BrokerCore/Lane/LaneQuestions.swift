internal import Coordinators
package import LogStorage
package import RecordFormat
package import Replication

/// Questions to other lanes whose answers may take long, such as those of coordinators.
extension BrokerLane {
    /// Calls `work` on the lane that owns a partition and delivers its answer here.
    ///
    /// - Parameters:
    ///   - lost: the answer if that lane has ended.
    ///   - work: calls the closure that it is given exactly once, at once or much later, on the owner's lane.
    ///   - done: called once, on this lane.
    package func ask<Answer: Sendable>(
        _ partition: TopicPartition, lost: @autoclosure () -> Answer,
        work: @escaping @Sendable (BrokerLane, @escaping (Answer) -> Void) -> Void,
        done: @escaping (Answer) -> Void
    ) {
        let owner = self.owner(of: partition)
        if owner === self {
            return afterArrival(of: CollectionOfOne(partition), for: .write) { work(owner, done) }
        }
        let lane = core.lane
        let returned = ReturnedAnswer(done)
        let isSent = owner.core.lane.submit {
            owner.afterArrival(of: CollectionOfOne(partition), for: .write) {
                work(owner) { answer in _ = lane.submit { returned.done(answer) } }
            }
        }
        if !isSent { done(lost()) }
    }

    /// Asks about every partition of a topic.
    ///
    /// - Parameters:
    ///   - ask: asks about one of them and passes its answer on.
    ///   - done: called once, on this lane, with the answers in the order of the partitions.
    package func askAllPartitions<Answer>(
        of topic: String, _ ask: (TopicPartition, @escaping (Answer) -> Void) -> Void,
        done: @escaping ([Answer]) -> Void
    ) {
        let count = core.metadata.topics[topic]?.partitions.count ?? 0
        let gathering = GatheredAnswers(count: count, done)
        for number in 0..<count {
            ask(TopicPartition(topic: topic, partition: Int32(clamping: number))) {
                gathering.recordAnswer($0, number)
            }
        }
        if count == 0 { gathering.finishIfEmpty() }
    }
}

extension LaneCore {
    /// The partition of a coordinator's topic that keeps a name; nil if the topic does not exist.
    package func coordinatorPartition(of name: String, topic: String) -> TopicPartition? {
        guard let known = metadata.topics[topic], !known.partitions.isEmpty else { return nil }
        let count = Int32(clamping: known.partitions.count)
        return TopicPartition(topic: topic, partition: GroupPartition.partition(of: name, count: count))
    }
}

/// Carries a closure of one lane through another.
private final class ReturnedAnswer<Answer>: @unchecked Sendable {
    // @unchecked: called on the lane that created it, only carried through the other.
    let done: (Answer) -> Void

    init(_ done: @escaping (Answer) -> Void) { self.done = done }
}

extension BrokerLane {
    /// As `gather`, for work that reads logs. Parts that need the disk are completed one after the other, so
    /// a request for thousands of partitions has one load queued at a time.
    package func gatherFromLogs<Part: Sendable, Answer: Sendable>(
        _ parts: [Part], partition: @escaping (Part) -> TopicPartition,
        prepare: @escaping Preparation<Part> = { $2($1) },
        failed: @escaping @Sendable (ReplicaError?) -> Answer,
        work: @escaping @Sendable (BrokerLane, Part, DiskAccess) throws(ReplicaError) -> Answer,
        done: @escaping ([Answer]) -> Void
    ) {
        gather(
            parts, partition: { partition($0) }, lost: Answer?.some(failed(nil)),
            prepare: prepare
        ) {
            owner, part -> Answer? in
            do throws(ReplicaError) {
                return try work(owner, part, owner.core.coldReads.access)
            } catch {
                if case .log(_, .notInMemory) = error { return nil }
                return failed(error)
            }
        } done: { [self] found in
            var answers = found
            func completeNext(from start: Int) {
                guard let next = answers[start...].firstIndex(where: { $0 == nil }) else {
                    return done(answers.compactMap { $0 })
                }
                let part = parts[next]
                complete(
                    at: partition(part), failed,
                    { owner, access throws(ReplicaError) in try work(owner, part, access) }
                ) {
                    answers[next] = .some($0)
                    completeNext(from: next + 1)
                }
            }
            completeNext(from: 0)
        }
    }

    /// Has the lane of `partition` complete `work`, and calls `then` on this lane.
    private func complete<Answer: Sendable>(
        at partition: TopicPartition, _ failed: @escaping @Sendable (ReplicaError?) -> Answer,
        _ work: @escaping @Sendable (BrokerLane, DiskAccess) throws(ReplicaError) -> Answer,
        then: @escaping (Answer) -> Void
    ) {
        nonisolated(unsafe) let then = then
        let (home, owner) = (core.lane, self.owner(of: partition))
        let isSent = owner.core.lane.submit {
            owner.afterArrival(of: CollectionOfOne(partition), for: .read) {
                owner.core.coldReads.complete({ access throws(ReplicaError) in try work(owner, access) }) {
                    result in
                    let answer: Answer
                    switch result {
                    case .success(let value): answer = value
                    case .failure(let error): answer = failed(error)
                    }
                    _ = home.submit { then(answer) }
                }
            }
        }
        if !isSent { _ = home.submit { then(failed(nil)) } }
    }
}

internal import Coordinators
internal import RecordFormat

/// Questions to other lanes whose answers may take long, such as those of coordinators.
extension BrokerLane {
    /// Calls `work` on the lane that owns a partition and delivers its answer here.
    ///
    /// - Parameters:
    ///   - lost: the answer if that lane has ended.
    ///   - work: calls the closure that it is given exactly once, at once or much later, on the owner's lane.
    ///   - done: called once, on this lane.
    func ask<Answer: Sendable>(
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
    func askAllPartitions<Answer>(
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
    func coordinatorPartition(of name: String, topic: String) -> TopicPartition? {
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

internal import LogStorage
package import RecordFormat
internal import Replication
internal import Transport

/// One partition of a request that depends on where the log ends.
package protocol LogEndQuestion: Sendable {
    var partition: TopicPartition { get }
    /// Where the log ended when the request arrived. Records that a client has sent after the request may be
    /// committed while it waits, and must not count for it.
    var arrivalEndOffset: Offset { get set }
}

/// Lets a request see the records that a partition's only in-sync replica has acknowledged with `acks=1`.
///
/// In Kafka they are below the high watermark at once. Here they get there with their sync, so that no
/// consumer reads what a power failure can take back. The request waits for that sync instead.
package final class AcknowledgedRecords: ProduceWaiter {
    private let lane: Lane
    private var step: (() -> Void)?
    private var leaders: [LeaderReplica] = []
    private var finishedCount = 0
    private var timer: TimerID?

    /// If a sync takes longer, the request sees the high watermark as it is.
    private static let longestMilliseconds: Int64 = 2_000

    private init(_ lane: Lane, _ step: @escaping () -> Void) {
        self.lane = lane
        self.step = step
    }

    /// Runs `step` on the lane when such records are committed: usually at once.
    /// - Parameter mayWait: whether a question is worth the wait.
    package static func wait<Question: LogEndQuestion>(
        for questions: [Question], where mayWait: (Question) -> Bool, _ core: LaneCore,
        then step: @escaping ([Question]) -> Void
    ) {
        var questions = questions
        let waiter = AcknowledgedRecords(core.lane) { step(questions) }
        for index in questions.indices where mayWait(questions[index]) {
            guard let leader = try? core.replicas.leader(of: questions[index].partition) else { continue }
            questions[index].arrivalEndOffset = leader.log.logEndOffset
            if leader.awaitAcknowledgedRecords(waiter) { waiter.leaders.append(leader) }
        }
        if waiter.leaders.isEmpty { return step(questions) }
        waiter.finish(afterMilliseconds: longestMilliseconds)
    }

    func appendFinished(part: Int, error: ReplicaError?) {
        finishedCount += 1
        // By a timer, because the step may change the replica that is calling.
        if finishedCount == leaders.count { finish(afterMilliseconds: 0) }
    }

    private func finish(afterMilliseconds delay: Int64) {
        if let timer { lane.cancel(timer) }
        timer = lane.schedule(afterMilliseconds: delay) { [self] in
            if finishedCount < leaders.count { for leader in leaders { leader.cancel(self) } }
            step.take()?()
        }
    }
}

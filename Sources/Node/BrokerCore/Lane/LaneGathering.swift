package import RecordFormat
internal import Transport

/// Questions that several lanes answer at once. Their answers are collected on the lane that asked.
extension BrokerLane {
    package typealias Preparation<Part> =
        @Sendable (LaneCore, [Part], _ then: @escaping ([Part]) -> Void) -> Void

    /// Calls `work` for each part on the lane that owns its partition, then `done` here, with the answers in
    /// the order of the parts. If this lane has all partitions, that happens before this function returns.
    ///
    /// - Parameters:
    ///   - partition: the partition of a part; nil leaves the part to this lane.
    ///   - lost: the answer for a part whose lane has ended.
    ///   - prepare: runs on each lane with its parts before `work` does, and may change them or wait.
    package func gather<Part: Sendable, Answer: Sendable>(
        _ parts: [Part], partition: (Part) -> TopicPartition?, lost: Answer,
        prepare: @escaping Preparation<Part> = { $2($1) },
        work: @escaping @Sendable (BrokerLane, Part) -> Answer, done: @escaping ([Answer]) -> Void
    ) {
        var byLane = [[Int]](repeating: [], count: siblings.all.count)
        let partitions = parts.map(partition)
        for (number, partition) in partitions.enumerated() {
            byLane[partition.map { placement.lane(of: $0) } ?? index].append(number)
        }
        let gathering = Gathering(count: parts.count, lost: lost, done)
        for (owner, numbers) in zip(siblings.all, byLane) where owner !== self && !numbers.isEmpty {
            let wanted = numbers.map { parts[$0] }
            gather(from: owner, awaiting: numbers.compactMap { partitions[$0] }, gathering, numbers) {
                owner, answer in
                prepare(owner.core, wanted) { answer($0.map { work(owner, $0) }) }
            }
        }
        let own = byLane[index]
        afterArrival(of: own.compactMap { partitions[$0] }, for: .read) { [self] in
            prepare(core, own.map { parts[$0] }) { [self] in
                gathering.recordAnswers($0.map { work(self, $0) }, for: own)
            }
        }
    }

    /// Calls `work` on every lane, then `done` here with the answers.
    /// - Parameter limit: after this many milliseconds `done` gets the answers that have come.
    package func gatherFromAll<Answer: Sendable>(
        atMostMilliseconds limit: Int64? = nil,
        work: @escaping @Sendable (BrokerLane) -> Answer, done: @escaping ([Answer]) -> Void
    ) {
        let gathering = Gathering<Answer?>(count: siblings.all.count, lost: nil) {
            done($0.compactMap { $0 })
        }
        if let limit { core.lane.schedule(afterMilliseconds: limit) { gathering.finish() } }
        for other in siblings.all where other !== self {
            gather(from: other, awaiting: [], gathering, [other.index]) { other, answer in
                other.core.lane.attribute(to: "survey of \(Answer.self)") { answer([work(other)]) }
            }
        }
        core.lane.attribute(to: "survey of \(Answer.self)") {
            gathering.recordAnswers([work(self)], for: [index])
        }
    }

    /// As `gatherFromAll`, for work that lists or counts replicas and changes nothing. It is repeated if a
    /// replica has changed lanes meanwhile, which two lanes or none might have reported.
    package func gatherFromAllReplicas<Answer: Sendable>(
        atMostMilliseconds limit: Int64? = nil, attemptsLeft: Int = ReplicaTransfers.attemptLimit,
        work: @escaping @Sendable (BrokerLane) -> Answer, done: @escaping ([Answer]) -> Void
    ) {
        let mark = siblings.transfers.endedCount
        gatherFromAll(atMostMilliseconds: limit, work: work) { [self] answers in
            if siblings.transfers.begunCount == mark || attemptsLeft <= 1 { return done(answers) }
            gatherFromAllReplicas(
                atMostMilliseconds: limit, attemptsLeft: attemptsLeft - 1, work: work, done: done)
        }
    }

    private func gather<Answer: Sendable>(
        from owner: BrokerLane, awaiting partitions: [TopicPartition], _ gathering: Gathering<Answer>,
        _ numbers: [Int],
        _ work: @escaping @Sendable (BrokerLane, _ answer: @escaping ([Answer]) -> Void) -> Void
    ) {
        gathering.pendingCount += 1
        let lane = core.lane
        let isSent = owner.core.lane.submit(from: lane) {
            owner.afterArrival(of: partitions, for: .read) {
                work(owner) { answers in
                    // Refused if the asking lane has ended; then no answer is needed.
                    _ = lane.submit(from: owner.core.lane) { gathering.recordAnswers(answers, for: numbers) }
                }
            }
        }
        if !isSent { gathering.pendingCount -= 1 }
    }
}

/// Collects the answers of several lanes. On the lane that asked.
private final class Gathering<Answer>: @unchecked Sendable {
    // @unchecked: carried through other lanes, touched on the one that asked.
    var pendingCount = 1
    private var answers: [Answer]
    private var done: (([Answer]) -> Void)?

    init(count: Int, lost: Answer, _ done: @escaping ([Answer]) -> Void) {
        answers = Array(repeating: lost, count: count)
        self.done = done
    }

    func recordAnswers(_ some: [Answer], for numbers: [Int]) {
        for (number, answer) in zip(numbers, some) { answers[number] = answer }
        pendingCount -= 1
        if pendingCount == 0 { finish() }
    }

    /// Only the first call has an effect.
    func finish() { done.take()?(answers) }
}

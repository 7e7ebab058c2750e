internal import RecordFormat
internal import Transport

/// Questions that several lanes answer at once. Their answers are collected on the lane that asked.
extension BrokerLane {
    /// Calls `work` for each part on the lane that owns its partition, then `done` here, with the answers in
    /// the order of the parts. If this lane owns all partitions, that happens before this function returns.
    ///
    /// - Parameters:
    ///   - partition: the partition of a part; nil leaves the part to this lane.
    ///   - lost: the answer for a part whose lane has ended.
    func gather<Part: Sendable, Answer: Sendable>(
        _ parts: [Part], partition: (Part) -> TopicPartition?, lost: Answer,
        work: @escaping @Sendable (BrokerLane, Part) -> Answer, done: @escaping ([Answer]) -> Void
    ) {
        var byLane = [[Int]](repeating: [], count: siblings.all.count)
        for (number, part) in parts.enumerated() {
            byLane[partition(part).map { siblings.placement.lane(of: $0) } ?? index].append(number)
        }
        let gathering = Gathering(count: parts.count, lost: lost, done)
        for (owner, numbers) in zip(siblings.all, byLane) where owner !== self && !numbers.isEmpty {
            let wanted = numbers.map { parts[$0] }
            gather(from: owner, gathering, numbers) { owner in wanted.map { work(owner, $0) } }
        }
        gathering.recordAnswers(byLane[index].map { work(self, parts[$0]) }, for: byLane[index])
    }

    /// Calls `work` on every lane, then `done` here with the answers.
    /// - Parameter limit: after this many milliseconds `done` gets the answers that have come.
    func gatherFromAll<Answer: Sendable>(
        atMostMilliseconds limit: Int64? = nil,
        work: @escaping @Sendable (BrokerLane) -> Answer, done: @escaping ([Answer]) -> Void
    ) {
        let gathering = Gathering<Answer?>(count: siblings.all.count, lost: nil) {
            done($0.compactMap { $0 })
        }
        if let limit { core.lane.schedule(afterMilliseconds: limit) { gathering.finish() } }
        for other in siblings.all where other !== self {
            gather(from: other, gathering, [other.index]) { [work($0)] }
        }
        gathering.recordAnswers([work(self)], for: [index])
    }

    private func gather<Answer: Sendable>(
        from owner: BrokerLane, _ gathering: Gathering<Answer>, _ numbers: [Int],
        _ work: @escaping @Sendable (BrokerLane) -> [Answer]
    ) {
        gathering.pendingCount += 1
        let lane = core.lane
        let isSent = owner.core.lane.submit(from: lane) {
            let answers = work(owner)
            // Refused if the asking lane has ended; then no answer is needed.
            _ = lane.submit(from: owner.core.lane) { gathering.recordAnswers(answers, for: numbers) }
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

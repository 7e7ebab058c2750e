import KafkaProtocol
import RecordFormat

/// A client that asks all nodes again and again, whichever of them is the coordinator.
///
/// Members of the group ask for offsets only after they have joined, by a write. So they never ask a
/// coordinator that has been replaced, as a consumer does that goes back after an aborted transaction.
class RoundClient: SimulatedClient {
    override func start() {
        for server in simulation.servers { repeatAsking(server.id) }
    }

    override func finish() {
        super.finish()
        isFinished = true
    }

    /// - Parameter done: to be called once.
    func ask(_ node: Int32, done: @escaping () -> Void) {}

    private func repeatAsking(_ node: Int32) {
        later(60...180) { [self] in
            if !isEnding { ask(node) { [self] in repeatAsking(node) } }
        }
    }
}

/// Commits offsets, each for a new group: a commit that arrives late cannot undo a later one.
final class OffsetCommitter: RoundClient {
    private var count: Int64 = 0

    override func ask(_ node: Int32, done: @escaping () -> Void) {
        count += 1
        let (group, offset) = ("group-\(count)", Offset(count))
        let request = OffsetCommitRequest(
            groupID: group, generationIDOrMemberEpoch: -1,
            topics: [.init(name: ClusterSimulation.topic, partitions: [.init(committedOffset: offset)])])
        ask(request, 7...7, of: node) { [self] answer in
            if answer?.body.topics.first?.partitions.first?.errorCode == ErrorCode.none {
                simulation.history.lastCommit = .init(group: group, offset: offset)
            }
            done()
        }
    }
}

/// Asks for the offset that was acknowledged last.
final class StableOffsetReader: RoundClient {
    /// False plants a bug: coordinators answer without a proof of leadership.
    var requiresStable = true

    override func ask(_ node: Int32, done: @escaping () -> Void) {
        guard let commit = simulation.history.lastCommit else { return done() }
        let request = OffsetFetchRequest(
            groupID: commit.group, topics: [.init(name: ClusterSimulation.topic, partitionIndexes: [0])],
            requireStable: requiresStable)
        ask(request, 7...7, of: node) { [self] answer in
            if let part = answer?.body.topics.first?.partitions.first, part.errorCode == .none,
                let problem = simulation.history.noteStable(part.committedOffset, askedAfter: commit)
            {
                simulation.fail("b\(node): \(problem)")
            }
            done()
        }
    }
}

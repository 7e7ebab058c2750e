package import ClusterMetadata
package import LogStorage
internal import RaftController
internal import Transport

/// Has a `LossRegister` compare folders and notes whenever either may have changed, and sends the result to
/// the controller. On the first lane.
package final class LossWatch: NodeWatch, @unchecked Sendable {
    // @unchecked: the variables are touched on the first lane only.

    private unowned let broker: BrokerLane
    /// See `LossRegister.changes`. Nil until the node serves, and while a comparison or its request runs.
    private var takenOver: Set<LossReport>?
    private var confirmedLosses: Set<String> = []
    /// Whether something has happened that the last comparison may have missed.
    private var isDue = false
    private var tickCount = 0

    /// A broker with notes compares after this many ticks in any case, because the metadata may have lagged.
    private static let tickLimit = 10
    /// How long a discard waits for the removal of its note.
    private static let patienceMilliseconds: Int64 = 1_000

    package init(_ broker: BrokerLane) { self.broker = broker }

    private var core: LaneCore { broker.core }
    private var hasNotes: Bool { core.metadata.lossReporters.contains(core.nodeID) }

    private var isHeir: Bool {
        let image = core.metadata
        if image.absentLossReporters.isEmpty { return false }
        return image.brokers.sorted.first { $0.isActive && $0.features[LossReport.feature] != nil }?.id
            == core.nodeID
    }

    package func serve() {
        takenOver = []
        if hasNotes || isHeir { compare() }
    }

    package func metadataChanged(_ delta: MetadataDelta) {
        if delta.changedBrokers.isEmpty, delta.topics.isEmpty, delta.deletedTopics.isEmpty { return }
        if isHeir { compare() }
    }

    /// Call it about once a second.
    func tick() {
        tickCount += 1
        if isDue || tickCount >= Self.tickLimit && (hasNotes || isHeir) { compare() }
    }

    /// The folders of a directory were listed.
    func noteLook(hasLosses: Bool) { if hasLosses || hasNotes { compare() } }

    /// The replica has caught up, and still lacks the records of this folder.
    func confirm(_ folder: StrayFolder) { if confirmedLosses.insert(folder.path).inserted { compare() } }

    private func compare() {
        let directories = core.logs.store.onlineDirectories.map(\.directory)
        guard let path = directories.first?.path else { return }
        isDue = takenOver == nil
        guard let earlier = takenOver.take() else { return }
        tickCount = 0
        confirmedLosses = confirmedLosses.filter { path in directories.contains { $0.strays[path] != nil } }
        var register = LossRegister(core.logs.store, core.metadata, nodeID: core.nodeID)
        (register.isHeir, register.confirmedLosses) = (isHeir, confirmedLosses)
        core.coldReads.run(.strays(in: path)) { [register] rest -> (Set<LossReport>, [LossRegister.Change]) in
            var takenOver = earlier
            let changes = register.changes(takenOver: &takenOver) { rest(0) }
            return (takenOver, changes)
        } then: { [self] seen, changes in
            let sent = Self.acceptable(changes, core)
            guard !sent.isEmpty else {
                takenOver = seen
                return
            }
            // The next comparison repeats what has failed, and has what did not fit.
            broker.controller.send(RegisterLosses(sent, core), on: core.lane) { [self] _ in
                (takenOver, isDue) = (seen, true)
            }
        }
    }

    /// The changes that the active controller can store. Beside Kafka, whose snapshots would lose the notes,
    /// that is only their removal.
    private static func acceptable(_ changes: [LossRegister.Change], _ core: LaneCore) -> [LossRegister
        .Change]
    {
        let leader = core.quorum.leaderID.flatMap { core.metadata.brokers[$0] }
        if let leader, leader.features[LossReport.feature] == nil { return [] }
        guard let kafkaNode = core.quorum.kafkaNode else { return changes }
        return kafkaNode == core.quorum.leaderID ? [] : changes.filter { !$0.isOpen }
    }

    /// Removes the note of a folder that was discarded. Otherwise a stop that follows at once would bring the
    /// report back. On the lane of `asker`.
    /// - Parameter done: is called when the controller has answered, or if that takes long.
    package static func forget(
        _ folder: StrayFolder, in directory: LogDirectory, on asker: BrokerLane, done: @escaping () -> Void
    ) {
        let core = asker.core
        let register = LossRegister(core.logs.store, core.metadata, nodeID: core.nodeID)
        guard folder.isLoss, let opened = core.logs.store.opened(directory),
            let note = register.note(of: folder, in: opened), core.metadata.isOpen(note),
            !acceptable([(note, false)], core).isEmpty
        else { return done() }
        // Both callers run on the lane.
        nonisolated(unsafe) var waiting: (() -> Void)? = done
        core.lane.schedule(afterMilliseconds: patienceMilliseconds) { waiting.take()?() }
        asker.controller.send(RegisterLosses([(note, false)], core), on: core.lane) { _ in waiting.take()?() }
    }
}

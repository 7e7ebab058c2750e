package import Base
package import KafkaProtocol
internal import LogStorage
package import RecordFormat
internal import Replication
internal import Settings
internal import SystemIO

/// Moves replicas of one lane between log directories (KIP-113): one at a time from each directory, so that a
/// slow disk delays only the moves from it. The bytes are read on a thread of the node, as fast as
/// `replica.alter.log.dirs.io.max.bytes.per.second` allows, and appended to the copy on the lane, a piece at
/// a time.
package final class ReplicaMover: @unchecked Sendable {
    // @unchecked: touched on the lane only, but for what never changes.

    private let core: LaneCore
    private let copier: ReplicaCopier
    /// Called when the log of a partition is in use in its new directory.
    var moved: (TopicPartition) -> Void = { _ in }
    /// Whether a partition is about to be handed to another lane.
    var isLeavingLane: (TopicPartition) -> Bool = { _ in false }
    /// At most one for each log directory.
    private var sources: [Source] = []

    /// The moves out of one log directory.
    private final class Source {
        let directory: LogDirectory
        /// Bounded by the lane's partitions. `LogManager` knows the targets, and forgets them with a log.
        var waiting: [TopicPartition] = []
        var current: LogMove?

        init(_ directory: LogDirectory) { self.directory = directory }
    }

    /// Of one piece: what the lane writes in one turn.
    private static let pieceByteCount = 1 << 20

    private static let handoverCheckMilliseconds: Int64 = 500

    init(_ core: LaneCore, copier: ReplicaCopier) {
        self.core = core
        self.copier = copier
    }

    /// Has a replica moved to the log directory at `path`; nothing is to be done where it is there already.
    /// The move survives a restart, and a power loss once it is announced and the directory at `path` is
    /// synced.
    package func move(_ partition: TopicPartition, to path: String) -> ErrorCode {
        // After a restart, only the name of a copy's directory tells which partition it belongs to.
        let name = LogLayout.directoryName(partition, .future, id: (0, 0))
        guard name.hasPrefix(LogLayout.directoryName(partition)) else { return .invalidTopicException }
        let store = core.logs.store
        guard core.configuration.directoryPaths.contains(path) else { return .logDirNotFound }
        guard let target = store.directories.first(where: { $0.directory.path == path }),
            target.directory.failure == nil
        else { return .kafkaStorageError }
        guard let log = core.logs[partition], !isLeavingLane(partition) else { return .replicaNotAvailable }
        // Where the move in progress is given up, the next one begins.
        defer { beginNext() }
        if log.directory === target.directory {
            forget(partition)
            return .none
        }
        guard log.directory.failure == nil, !log.repairs.lacksRecords else { return .kafkaStorageError }
        if core.logs.cordonedPaths.contains(path) || store.isOccupied(partition, in: target.directory) {
            return .invalidReplicaAssignment
        }
        if core.logs.announcedTarget(of: partition) === target.directory { return .none }
        forget(partition)
        let (high, low) = SystemRandom.identifier()
        do throws(LogError) {
            try core.logs.announceMove(of: partition, to: target, id: (high, low))
        } catch {
            fail(partition, error)
            return .kafkaStorageError
        }
        source(log.directory).waiting.append(partition)
        return .none
    }

    private func source(_ directory: LogDirectory) -> Source {
        if let known = sources.first(where: { $0.directory === directory }) { return known }
        let made = Source(directory)
        sources.append(made)
        return made
    }

    /// Ends a move that is not wanted any more.
    private func forget(_ partition: TopicPartition) {
        core.logs.cancelMove(of: partition)
        for source in sources {
            source.waiting.removeAll { $0 == partition }
            if source.current?.partition == partition { source.current = nil }
        }
    }

    private func beginNext() { for source in sources { beginNext(from: source) } }

    private func beginNext(from source: Source) {
        while source.current == nil, !source.waiting.isEmpty {
            let partition = source.waiting.removeFirst()
            guard let directory = core.logs.announcedTarget(of: partition),
                let target = core.logs.store.opened(directory)
            else { continue }
            let (high, low) = SystemRandom.identifier()
            do throws(LogError) {
                let move = try core.logs.beginMove(of: partition, to: target, id: (high, low))
                source.current = move
                copyNext(move)
            } catch {
                fail(partition, error)
            }
        }
    }

    private func copyNext(_ move: LogMove) {
        // The partition may have been deleted, or the move given up.
        guard core.logs.move(of: move.partition) === move else { return abandon(move) }
        do throws(LogError) {
            if try move.isNearEnd(maximumByteCount: Self.pieceByteCount) { return try finish(move) }
            guard let slice = try move.nextSlice(maximumByteCount: Self.pieceByteCount) else { return }
            let isSent = copier.read(slice, in: move.source.directory.path) { [self] result in
                core.lane.perform { [self] in handleReadResult(result, of: move) }
            }
            if !isSent { abandon(move) }
        } catch {
            if move.wait(after: error, then: { [self] in copyNext(move) }) { return }
            fail(move.partition, error)
        }
    }

    private func handleReadResult(_ result: Result<BufferSlice, LogError>, of move: LogMove) {
        guard core.logs.move(of: move.partition) === move else { return abandon(move) }
        do throws(LogError) {
            if !move.isSliceStale { try move.append(try result.get()) }
            copyNext(move)
        } catch {
            if move.wait(after: error, then: { [self] in copyNext(move) }) { return }
            fail(move.partition, error)
        }
    }

    private func finish(_ move: LogMove) throws(LogError) {
        // The copy would not know what it lacks, and would pass for complete.
        if move.source.repairs.lacksRecords { throw .awaitsRepair(reason: "an incomplete log is not moved") }
        let (high, low) = SystemRandom.identifier()
        limitHandover(of: move)
        core.logs.finishMove(of: move.partition, id: (high, low)) { [self] result in
            switch result {
            case .success(nil): copyNext(move)
            case .success(let log?):
                core.replicas.noteMoved(to: log)
                moved(move.partition)
                abandon(move)
            case .failure(let error): fail(move.partition, error)
            }
        }
    }

    /// Gives a move up whose target disk hangs while the log's producers wait for it.
    private func limitHandover(of move: LogMove) {
        core.lane.schedule(afterMilliseconds: Self.handoverCheckMilliseconds) { [weak self, weak move] in
            guard let self, let move, core.logs.move(of: move.partition) === move else { return }
            guard move.isHandingOver, move.future.directory.activity.pace == .hanging else {
                return limitHandover(of: move)
            }
            fail(move.partition, .diskHangs(path: move.targetPath))
        }
    }

    /// Goes on with the next.
    private func abandon(_ move: LogMove) {
        for source in sources where source.current === move { source.current = nil }
        // The next one begins when the old log of this one has its new name.
        core.logs.fileWorker.later(in: move.source.directory) { [self] in beginNext() }
    }

    private func fail(_ partition: TopicPartition, _ error: LogError) {
        core.logger.log(
            .error, "log not moved", [LogField("partition", partition), LogField("reason", error)])
        forget(partition)
        beginNext()
    }
}

/// The threads that read what is copied between log directories, one for each of them. Any thread.
package final class ReplicaCopier: Sendable {
    private let workers = SerialWorkers<String>(name: "dmq-copier")
    private let throttle: DiskThrottle
    private let pause: Pause
    private let isEnding = Locked(false)

    private let submit: (@Sendable (@escaping @Sendable () -> Void) -> Bool)?

    /// - Parameter submit: runs a read in place of the thread, for simulations; false when it will not.
    package init(
        timeSource: any TimeSource, submit: (@Sendable (@escaping @Sendable () -> Void) -> Bool)? = nil
    ) {
        self.submit = submit
        let pause = Pause()
        throttle = DiskThrottle(
            bytesPerSecond: nil, timeSource: timeSource, wait: { pause.wait(nanoseconds: $0) })
        self.pause = pause
    }

    /// - Parameter bytesPerSecond: all that there are: without limit.
    package func setRate(_ bytesPerSecond: Int64) {
        throttle.setRate(bytesPerSecond == .max ? nil : Double(max(bytesPerSecond, 1)))
    }

    /// In bytes a second; nil: without limit.
    var rate: Double? { throttle.bytesPerSecond }

    /// Reads a slice, and hands it on from the thread of its log directory.
    /// - Returns: false when the node stops.
    func read(
        _ slice: LogSlice, in directoryPath: String,
        _ done: @escaping @Sendable (Result<BufferSlice, LogError>) -> Void
    ) -> Bool {
        let work: @Sendable () -> Void = { [throttle, isEnding] in
            throttle.admit(slice.byteCount, unless: { isEnding.withLock { $0 } })
            do throws(LogError) {
                done(.success(try LogMove.bytes(of: slice)))
            } catch {
                done(.failure(error))
            }
        }
        return submit?(work) ?? workers.submit(for: directoryPath, work)
    }

    package func stop() {
        isEnding.withLock { $0 = true }
        pause.end()
        workers.finish()
    }
}

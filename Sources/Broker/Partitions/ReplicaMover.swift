internal import Base
internal import KafkaProtocol
internal import LogStorage
internal import RecordFormat
internal import Replication
internal import Settings
internal import SystemIO

/// Moves replicas of one lane between log directories, one after the other (KIP-113). The bytes are read on a
/// thread of the node, as fast as `replica.alter.log.dirs.io.max.bytes.per.second` allows, and appended to
/// the copy on the lane, a piece at a time.
final class ReplicaMover: @unchecked Sendable {
    // @unchecked: touched on the lane only, but for what never changes.

    private let core: LaneCore
    private let copier: ReplicaCopier
    /// Called when the log of a partition is in use in its new directory.
    var moved: (TopicPartition) -> Void = { _ in }
    /// Bounded by the partitions of the lane. `LogManager` knows the targets, and forgets them with a log.
    private var waiting: [TopicPartition] = []
    private var current: LogMove?

    /// Of one piece: what the lane writes in one turn.
    private static let pieceByteCount = 1 << 20

    init(_ core: LaneCore, copier: ReplicaCopier) {
        self.core = core
        self.copier = copier
    }

    /// Has a replica moved to the log directory at `path`; nothing is to be done where it is there already.
    /// The move survives a restart, and a power loss once the directory at `path` is synced.
    func move(_ partition: TopicPartition, to path: String) -> ErrorCode {
        let store = core.logs.store
        guard core.configuration.directoryPaths.contains(path) else { return .logDirNotFound }
        guard let target = store.directories.first(where: { $0.directory.path == path }),
            target.directory.failure == nil
        else { return .kafkaStorageError }
        guard let log = core.logs[partition] else { return .replicaNotAvailable }
        if log.directory === target.directory {
            forget(partition)
            return .none
        }
        guard log.directory.failure == nil else { return .kafkaStorageError }
        if core.logs.cordonedPaths.contains(path) { return .invalidReplicaAssignment }
        if core.logs.announcedTarget(of: partition) === target.directory { return .none }
        forget(partition)
        let (high, low) = SystemRandom.identifier()
        do throws(LogError) {
            try core.logs.announceMove(of: partition, to: target, id: (high, low))
        } catch {
            fail(partition, error)
            return .kafkaStorageError
        }
        waiting.append(partition)
        beginNext()
        return .none
    }

    /// Ends a move that is not wanted any more.
    private func forget(_ partition: TopicPartition) {
        waiting.removeAll { $0 == partition }
        core.logs.cancelMove(of: partition)
        if current?.partition == partition { current = nil }
    }

    private func beginNext() {
        while current == nil, !waiting.isEmpty {
            let partition = waiting.removeFirst()
            guard let directory = core.logs.announcedTarget(of: partition),
                let target = core.logs.store.opened(directory)
            else { continue }
            let (high, low) = SystemRandom.identifier()
            do throws(LogError) {
                let move = try core.logs.beginMove(of: partition, to: target, id: (high, low))
                current = move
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
            let isSent = copier.read(slice) { [self] result in
                core.lane.perform { [self] in take(result, of: move) }
            }
            if !isSent { abandon(move) }
        } catch {
            fail(move.partition, error)
        }
    }

    private func take(_ result: Result<BufferSlice, LogError>, of move: LogMove) {
        guard core.logs.move(of: move.partition) === move else { return abandon(move) }
        do throws(LogError) {
            if !move.isSliceStale { try move.append(try result.get()) }
            copyNext(move)
        } catch {
            fail(move.partition, error)
        }
    }

    private func finish(_ move: LogMove) throws(LogError) {
        let (high, low) = SystemRandom.identifier()
        guard let log = try core.logs.finishMove(of: move.partition, id: (high, low)) else {
            return copyNext(move)
        }
        core.replicas.noteMoved(to: log)
        moved(move.partition)
        abandon(move)
    }

    /// Goes on with the next.
    private func abandon(_ move: LogMove) {
        if current === move { current = nil }
        beginNext()
    }

    private func fail(_ partition: TopicPartition, _ error: LogError) {
        core.logger.log(
            .error, "log not moved", [LogField("partition", partition), LogField("reason", error)])
        forget(partition)
        beginNext()
    }
}

/// The thread that reads what is copied between log directories. Any thread.
final class ReplicaCopier: Sendable {
    private let workers: WorkerThreads
    private let throttle: DiskThrottle
    private let pause: Pause
    private let isEnding = Locked(false)

    private let submit: @Sendable (@escaping @Sendable () -> Void) -> Bool

    /// - Parameter submit: runs a read in place of the thread, for simulations; false when it will not.
    init(timeSource: any TimeSource, submit: (@Sendable (@escaping @Sendable () -> Void) -> Bool)? = nil) {
        let workers = WorkerThreads(limit: 1, name: "dmq-copier")
        self.workers = workers
        self.submit = submit ?? { work in (try? workers.submit(work)) ?? false }
        let pause = Pause()
        throttle = DiskThrottle(
            bytesPerSecond: nil, timeSource: timeSource, wait: { pause.wait(nanoseconds: $0) })
        self.pause = pause
    }

    /// - Parameter bytesPerSecond: all that there are: without limit.
    func setRate(_ bytesPerSecond: Int64) {
        throttle.setRate(bytesPerSecond == .max ? nil : Double(max(bytesPerSecond, 1)))
    }

    /// In bytes a second; nil: without limit.
    var rate: Double? { throttle.bytesPerSecond }

    /// Reads a slice, and hands it on from the thread.
    /// - Returns: false when the node stops.
    func read(
        _ slice: LogSlice, _ done: @escaping @Sendable (Result<BufferSlice, LogError>) -> Void
    ) -> Bool {
        submit { [throttle, isEnding] in
            throttle.admit(slice.byteCount, unless: { isEnding.withLock { $0 } })
            do throws(LogError) {
                done(.success(try LogMove.bytes(of: slice)))
            } catch {
                done(.failure(error))
            }
        }
    }

    func stop() {
        isEnding.withLock { $0 = true }
        pause.end()
        workers.finish()
    }
}

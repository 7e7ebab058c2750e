import Base
import LogStorage
import ObjectStore
import RecordFormat
import SimulationKit
import SystemIO
import Testing

@testable import RemoteLog

/// A leader's log, its machine, a bucket and the committed manifest, on one thread.
final class TieredPartition {
    let store: FolderStore
    let keys = PartitionKeys(folder: "events", partition: 0)
    let disk = SimulatedDisk(clock: SimulatedClock())
    private(set) var log: PartitionLog!
    private(set) var manifest = RemoteManifest()
    var machine = TieringMachine(leaderEpoch: LeaderEpoch(0))
    var policy = TieringMachine.Policy()
    var localRetention = RetentionLimits(byteCount: 0)
    /// Steps that fail without an effect, that fail after it, and that do not end.
    var failing: Set<TieringMachine.Activity> = []
    var timingOut: Set<TieringMachine.Activity> = []
    var hanging: Set<TieringMachine.Activity> = []
    private let fileSystem: SimulatedFileSystem
    private let lane: LogLane
    private var nonce: UInt64 = 0
    private var tickCount: Int64 = 0

    /// Each has two records.
    static let batchByteCount = Int64(TestBatches.batch(count: 2).byteCount)

    init(segments: [Int]) throws {
        fileSystem = disk.mount()
        try fileSystem.createDirectory("/bucket")
        try fileSystem.createDirectory("/data")
        store = FolderStore(path: "/bucket", fileSystem: fileSystem)
        lane = LogLane(
            queue: SimulatedAppendQueue(fileSystem, seed: 1), timeSource: disk.clock)
        policy.sweepMilliseconds = 1
        try elect(segments: segments)
    }

    var reader: BucketReader { BucketReader(store) }
    var writer: BucketWriter { BucketWriter(store) }
    var ranges: [Range<Int64>] { manifest.map { $0.startOffset.rawValue..<$0.endOffset.rawValue } }

    func objects() throws -> [String] { try store.listAll(prefix: keys.segmentPrefix).map(\.key) }

    /// Another replica leads. Its closed segments have these numbers of batches.
    func elect(segments: [Int], recordEpoch: Int32 = 0) throws {
        machine = TieringMachine(leaderEpoch: LeaderEpoch(machine.leaderEpoch.rawValue + 1))
        let opening = LogOpening(
            partition: TopicPartition(topic: "events", partition: 0),
            path: "/data/replica\(machine.leaderEpoch)-0",
            configuration: LogConfiguration(), recoveryPoint: nil, logStartOffset: nil,
            wasShutDownCleanly: false)
        log = try PartitionLog.open(
            opening, in: LogDirectory(path: "/data", fileSystem: fileSystem), lane: lane)
        for count in segments {
            for _ in 0..<count {
                try append(
                    TestBatches.batch(count: 2, timestamp: 1000 + log.logEndOffset.rawValue),
                    epoch: recordEpoch)
            }
            try log.roll()
        }
        try followManifest()
        try log.tiering.prepareToLead()
    }

    @discardableResult
    func append(_ batch: BufferSlice, epoch: Int32 = 0, origin: AppendOrigin = .client) throws
        -> LogAppendResult
    {
        let result = try log.appendAsLeader(
            batch, leaderEpoch: LeaderEpoch(epoch), origin: origin, durably: true)
        try log.syncNow()
        log.advanceHighWatermark(to: log.logEndOffset)
        return result
    }

    private func followManifest() throws {
        var (configuration, tier) = (log.configuration, RemoteTier(localRetention: localRetention))
        (tier.startOffset, tier.endOffset) = (manifest.startOffset, manifest.endOffset)
        tier.lastEpoch = manifest.last?.lastEpoch ?? .none
        configuration.remoteTier = tier
        log.updateConfiguration(configuration)
    }

    /// Takes one round of steps in each tick.
    func run(ticks: Int = 30) throws {
        for _ in 0..<ticks {
            tickCount += 1
            machine.tick()
            let now = Timestamp(disk.clock.wallClockMilliseconds())
            for step in machine.takeSteps(
                manifest, log.tiering.tail(.blocking), policy, now: now, milliseconds: tickCount)
            where !hanging.contains(step.activity) {
                let outcome = failing.contains(step.activity) ? nil : try perform(step)
                if let outcome, !timingOut.contains(step.activity) {
                    machine.finish(step, outcome)
                } else {
                    machine.fail(step)
                }
            }
            try followManifest()
            try log.retention.deleteOldSegments()
        }
    }

    private func perform(_ step: TieringMachine.Step) throws -> TieringMachine.Outcome {
        switch step {
        case .loadSource: return .loaded(try reader.manifestToRestore(of: keys))
        case .commit(let change): manifest = manifest.applying(change) ?? manifest
        case .publish(let manifest): try writer.publish(manifest, keys)
        case .sweep(let sweep): try writer.run(sweep, keys)
        case .roll: try log.rollUnlessBusy()
        case .upload(let start):
            guard let source = try log.tiering.closedSegment(at: start, .blocking) else { break }
            nonce += 1
            return .uploaded(
                try writer.upload(
                    source, from: start, to: keys, leaderEpoch: machine.leaderEpoch, nonce: nonce,
                    chunkByteCount: 200, pace: { _ in true }))
        }
        return .done
    }

    /// The bucket has all batches of these offsets, their manifest, and nothing else.
    func expectBucket(_ offsets: Range<Int64>, sourceLocation: SourceLocation = #_sourceLocation) throws {
        let published = try #require(try reader.manifest(of: keys))
        var (next, ends) = (published.startOffset, [Int64]())
        for segment in published {
            for chunk in try reader.index(of: segment, keys).chunks {
                let table = try reader.table(
                    of: try reader.read(chunk, of: segment, keys), chunk, of: segment, keys)
                while next < chunk.endOffset {
                    next = table.batches(from: next, byteCount: 0).nextOffset
                    ends.append(next.rawValue)
                }
            }
        }
        let expected: [Int64] = offsets.map { $0 + 1 }.filter { $0.isMultiple(of: 2) }
        #expect(ends == expected, sourceLocation: sourceLocation)
        #expect(log.earliestOffset.rawValue == offsets.lowerBound, sourceLocation: sourceLocation)
        #expect(try objects().elementsEqual(manifest.map(keys.key(of:))), sourceLocation: sourceLocation)
    }
}

func segment(_ start: Int, _ end: Int, epoch: Int32 = 0, nonce: UInt64 = 1) -> RemoteSegment {
    var made = RemoteSegment(
        Offset(Int64(start))..<Offset(Int64(end)), leaderEpoch: LeaderEpoch(epoch), nonce: nonce)
    made.byteCount = Int64(end - start)
    return made
}

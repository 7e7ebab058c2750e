import Base
import RecordFormat
import SimulationKit
import SystemIO
import Testing

@testable import LogStorage
@testable import Replication

/// Broker 1 leads a partition, and pushes it to broker 2. The tests carry the messages.
final class StreamFixture {
    let first: ReplicaFixture
    let second: ReplicaFixture
    let leader: LeaderReplica
    let follower: FollowerReplica
    let feed: ReplicaFeed
    let producer = RecordingWaiter()
    private(set) var stream: ReplicaStream!
    var assignment: PartitionAssignment
    var now = Duration.zero
    /// What the follower has sent and the leader has not got.
    var commands: [UInt8] = []
    private(set) var fetches: [ReplicaFetchRequest] = []
    private(set) var isClosed = false

    static let windowByteCount = 4000

    /// Two records are fetched, and then the follower's join is in `commands`.
    init() throws {
        (first, second) = (try ReplicaFixture(), try ReplicaFixture())
        assignment = first.assignment(replicas: [1, 2])
        leader = try first.lead(assignment)
        first.manager.takeBrokerEpochs([1: 5, 2: 5])
        second.manager.settings.streamWindowByteCount = Self.windowByteCount
        second.manager.apply(assignment, nodeID: 2)
        follower = try #require(second.manager.follower(of: assignment.partition))
        feed = ReplicaFeed(
            to: 2, of: first.manager, windowByteCount: Self.windowByteCount, partitionByteCount: 1000)
        endFollowerTurn()
        for _ in 0..<2 { try fetchNewRecord() }
    }

    deinit { feed.close() }

    static func joined() throws -> StreamFixture {
        let fixture = try StreamFixture()
        try fixture.exchange()
        try #require(fixture.isStreamed && fixture.fetches.isEmpty && fixture.producer.finished.count == 2)
        return fixture
    }

    var isStreamed: Bool { second.manager.streamedCount == 1 }

    func produce(byteCount: Int = 10) throws {
        let batch = TestBatches.batch(value: [UInt8](repeating: 7, count: byteCount))
        _ = try leader.append(batch, acks: .all, waiter: producer, part: 0)
        first.settle()
    }

    /// Answers the follower's fetch with a new record.
    func fetchNewRecord() throws {
        try produce()
        let request = try #require(fetches.last)
        fetches = []
        let read = try leader.read(from: follower.log.logEndOffset, maximumByteCount: 1 << 20, limit: .logEnd)
        let fetched = FetchedPartition(
            partition: leader.partition, highWatermark: .zero, logStartOffset: .zero,
            result: .records(try Self.bytes(of: try #require(read.slice))))
        var response = ReplicaFetchResponse(sessionID: 7, partitions: [fetched])
        response.offersStreams = true
        second.manager.handleFetchResponse(response, to: request, now: now)
        endFollowerTurn()
    }

    static func bytes(of slice: LogSlice) throws -> BufferSlice {
        let buffer = IOBuffer(byteCount: slice.byteCount)
        _ = try slice.file.read(into: buffer, 0..<slice.byteCount, at: slice.position)
        return BufferSlice(buffer)
    }

    /// All that the leader pushes now.
    func takePushed() throws -> [UInt8] {
        var messages: [FeedMessage] = []
        feed.takeMessages(.blocking, now: now) { messages.append(copy $0) }
        return try messages.flatMap { message in
            var bytes = message.writer.bytes
            for (position, slice) in message.slices.reversed() {
                let batches = try Self.bytes(of: slice)
                bytes.insert(contentsOf: [UInt8](copying: batches.bytes), at: position)
            }
            return bytes
        }
    }

    func deliver(_ pushed: [UInt8], syncs: Bool = true) throws {
        if !pushed.isEmpty { _ = try stream.receive(BufferSlice(IOBuffer(copying: pushed)), now: now) }
        endFollowerTurn(syncs: syncs)
    }

    func endFollowerTurn(syncs: Bool = true) {
        if syncs { second.settle() } else { second.lane.flush() }
        let effects = second.manager.takeEffects(now: now)
        fetches += effects.fetches
        for (stream, step) in effects.streams {
            switch step {
            case .open:
                self.stream = stream
                stream.noteOpened(now: now)
            case .send(_, let bytes): commands += bytes
            case .close: isClosed = true
            }
        }
    }

    func deliverCommands(otherLane: Int? = nil) throws {
        let bytes = Swift.exchange(&commands, with: [])
        try feed.takeCommands(bytes.span.bytes, brokerEpoch: 5, now: now) { _ in otherLane }
    }

    /// Carries messages both ways until there are none.
    func exchange() throws {
        repeat {
            try deliverCommands()
            try deliver(try takePushed())
        } while !commands.isEmpty
    }
}

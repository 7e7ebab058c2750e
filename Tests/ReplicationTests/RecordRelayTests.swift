import Base
import LogStorage
import RecordFormat
import SystemIO
import Testing

@testable import Replication

/// Each range is an object, and the test says when its upload and its download end.
private final class ManualRelay: RecordRelay {
    var works = true
    private(set) var missingStreams: Set<Int32> = []
    private(set) var objects: [[UInt8]] = []
    private var open: RelayedRange?
    private var downloads: [Int: (BufferSlice?, Duration) -> Void] = [:]

    func checkAvailability() -> Bool { works }
    func takesRecords(from leader: Int32) -> Bool { works }
    func noteMissingStream(from leader: Int32) { missingStreams.insert(leader) }

    func send(_ batches: LogSlice, as range: RelayedRange) {
        open = range
        objects.append([])
        _ = extend(range, by: batches)
    }

    func extend(_ range: RelayedRange, by batches: LogSlice) -> Bool {
        guard range === open, let read = try? StreamFixture.bytes(of: batches) else { return false }
        objects[objects.count - 1] += [UInt8](copying: read.bytes)
        return true
    }

    func receive(_ reference: RecordReference, from: Int32, then: @escaping (BufferSlice?, Duration) -> Void)
    {
        downloads[Int(reference.object.nonce)] = then
    }

    func endUpload(succeeds: Bool = true) {
        let range = 0..<(objects.last?.count ?? 0)
        let object = RecordReference.Object(milliseconds: 0, nonce: UInt32(objects.count - 1))
        open.take()?.finish(succeeds ? [.init(object: object, span: range, batches: range, checksum: 0)] : [])
    }

    func endDownload(_ number: Int, succeeds: Bool = true) {
        let then = downloads.removeValue(forKey: number)
        #expect(then != nil)
        then?(succeeds ? BufferSlice(IOBuffer(copying: objects[number])) : nil, .zero)
    }
}

@Suite("Records through a relay")
struct RecordRelayTests {
    private let relay = ManualRelay()
    private let fixture: StreamFixture

    /// The third record goes directly, and makes the follower ask for references.
    init() throws {
        fixture = try StreamFixture.joined()
        fixture.assignment.isRelayed = true
        for (node, id) in [(fixture.first, Int32(1)), (fixture.second, 2)] {
            node.manager.useRelay(relay)
            node.manager.apply(fixture.assignment, nodeID: id)
        }
        try fixture.produce()
        try fixture.exchange()
        try #require(fixture.producer.finished.count == 3)
    }

    private var followerEnd: Int64 { fixture.follower.log.logEndOffset.rawValue }

    private func upload(succeeds: Bool = true) throws {
        try fixture.produce()
        try fixture.exchange()
        relay.endUpload(succeeds: succeeds)
        try fixture.exchange()
    }

    @Test("One reference stands for many batches, which are acknowledged after the follower's sync")
    func references() throws {
        for _ in 0..<20 {
            try fixture.produce(byteCount: 400)
            #expect(try fixture.takePushed().isEmpty)
        }
        relay.endUpload()
        let pushed = try fixture.takePushed()
        #expect(pushed.count == 61)
        try fixture.deliver(pushed)
        relay.endDownload(0)
        fixture.endFollowerTurn(syncs: false)
        try fixture.deliverCommands()
        #expect(followerEnd == 23 && fixture.producer.finished.count == 3)
        try fixture.exchange()
        #expect(fixture.producer.finished.count == 23 && fixture.fetches.isEmpty)
    }

    @Test("A download waits for earlier ones, also across new metadata")
    func order() throws {
        for _ in 0..<2 { try upload() }
        fixture.first.manager.apply(fixture.assignment, nodeID: 1)
        try fixture.exchange()
        relay.endDownload(1)
        #expect(followerEnd == 3)
        relay.endDownload(0)
        #expect(followerEnd == 5 && fixture.isStreamed)
    }

    @Test("After a failed upload the records are pushed, and later ones use the relay again")
    func failedUpload() throws {
        try upload(succeeds: false)
        #expect(followerEnd == 4)
        try upload()
        #expect(followerEnd == 4)
        relay.endDownload(1)
        #expect(followerEnd == 5 && fixture.isStreamed)
    }

    @Test("The relay learns that records bypass it while streams are off")
    func withoutStreams() throws {
        fixture.second.manager.settings.usesStreams = false
        fixture.stream.close()
        fixture.endFollowerTurn()
        #expect(relay.missingStreams.isEmpty)
        try fixture.fetchNewRecord()
        #expect(relay.missingStreams == [1])
    }

    enum Event: CaseIterable { case failedDownload, overtakingRecords, election, shutdown }

    @Test("The follower fetches what it has awaited, and ignores late downloads", arguments: Event.allCases)
    func fallback(_ event: Event) throws {
        for _ in 0..<2 { try upload() }
        switch event {
        case .failedDownload: relay.endDownload(1, succeeds: false)
        case .overtakingRecords:
            relay.works = false
            try fixture.produce()
        case .election:
            fixture.assignment.leaderEpoch = LeaderEpoch(fixture.assignment.leaderEpoch.rawValue + 1)
            fixture.assignment.partitionEpoch += 1
            fixture.second.manager.apply(fixture.assignment, nodeID: 2)
        case .shutdown: fixture.first.manager.endRelay()
        }
        try fixture.exchange()
        relay.endDownload(0)
        #expect(followerEnd == 3 && !fixture.isStreamed)
        #expect(fixture.fetches.last?.partitions.first?.fetchOffset == Offset(3))
    }
}

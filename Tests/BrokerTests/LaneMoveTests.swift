import RecordFormat
import Testing

@testable import Broker
@testable import BrokerCore

@Suite("The decisions of a move between lanes")
struct LaneMoveTests {
    private let partition = TopicPartition(topic: "events", partition: 0)
    private let second: UInt64 = 1_000_000_000

    @Test("the replica is transferred when all lanes have rerouted and the log is at rest")
    func phases() {
        var move = LaneMove(to: 1, laneCount: 3, now: 0)
        #expect(move.advance(.busy, now: 0) == .lookAgain(afterMilliseconds: 1) && !move.isCommitted)
        #expect(move.advance(.ready, now: second) == .reroute && move.isCommitted)
        #expect((0..<3).map { _ in move.noteRerouted() } == [false, false, true])
        #expect(move.advance(.busy, now: second) == .lookAgain(afterMilliseconds: 1))
        // The new lane holds requests, so there is no way back.
        #expect(move.advance(.unfit, now: 60 * second) == .lookAgain(afterMilliseconds: 100))
        #expect(move.advance(.ready, now: 60 * second) == .transfer)
    }

    @Test("a preparation is given up if the partition must not move, or after 10 s")
    func givingUp() {
        var move = LaneMove(to: 1, laneCount: 2, now: 0)
        #expect(move.advance(.busy, now: 9 * second) == .lookAgain(afterMilliseconds: 100))
        #expect(move.advance(.unfit, now: 9 * second) == .giveUp)
        #expect(move.advance(.busy, now: 10 * second) == .giveUp)
    }

    @Test("a move changes the lane of one partition only")
    func placement() {
        let partitions = (0..<300).map { TopicPartition(topic: "events", partition: $0) }
        var placement = PartitionPlacement(laneCount: 3)
        let before = partitions.map(placement.lane)
        placement.move(partition, to: (before[0] + 1) % 3)
        #expect(partitions.map(placement.lane) == [(before[0] + 1) % 3] + before.dropFirst())
        placement.move(partition, to: before[0])
        #expect(partitions.map(placement.lane) == before && placement.version == 2)
    }

    @Test("held work keeps its order, and reads stop waiting without the writes")
    func holding() {
        var incoming = IncomingPartitions()
        var done: [Int] = []
        incoming.expect(partition, timers: [])
        #expect(!incoming.holds(.write, of: TopicPartition(topic: "events", partition: 1)))
        for number in 0..<4 {
            incoming.hold(number == 1 ? .read : .write, of: partition) { done.append(number) }
        }
        for work in incoming.stopHolding(.read, of: partition) { work() }
        #expect(done == [1] && !incoming.holds(.read, of: partition) && incoming.holds(.write, of: partition))
        for work in incoming.remove(partition).held { work() }
        #expect(done == [1, 0, 2, 3] && incoming.isEmpty)
    }
}

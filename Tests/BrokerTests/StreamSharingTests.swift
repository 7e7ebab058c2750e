import Testing

@testable import Broker
@testable import BrokerCore

@Suite("Which replication streams share a connection")
struct StreamSharingTests {
    private func carriers(of laneCount: Int, setting: Int = 0, leader: Int32 = 1) -> [Int?] {
        (0..<laneCount).map { StreamSharing(lane: $0, of: laneCount, setting: setting).carrier(for: leader) }
    }

    @Test("by default a small broker shares nothing, and a large one has a connection for 16 lanes")
    func defaults() {
        #expect(carriers(of: 7) == Array(repeating: nil, count: 7))
        #expect(carriers(of: 8) == Array(repeating: 4, count: 8))
        #expect(carriers(of: 33) == Array(repeating: 9, count: 16) + Array(repeating: 25, count: 16) + [nil])
    }

    @Test("the setting selects the size of the groups")
    func setting() {
        #expect(carriers(of: 5, setting: 2) == [1, 1, 3, 3, nil])
        #expect(carriers(of: 8, setting: 1) == Array(repeating: nil, count: 8))
    }

    @Test("the connections to different leaders are on different lanes", arguments: [1, 100] as [Int32])
    func spread(step: Int32) {
        #expect(Set((1...3).map { carriers(of: 8, leader: $0 * step)[0] }).count == 3)
    }

    @Test("a message is alone if none came shortly before it, also by the earlier clock of another lane")
    func loneMessages() {
        let gaps = MessageGaps()
        let microseconds: [UInt64] = [1000, 1200, 1100, 1300, 1600]
        #expect(microseconds.map { gaps.noteIsAlone(now: 1000 * $0) } == [true, false, false, false, true])
    }

    /// The seconds in which the traffic changes its state, with ten messages a second.
    private func changes(_ phases: (seconds: Int, bytesPerSecond: Int)...) -> [Int] {
        var traffic = StreamSharing.Traffic()
        let sizes = phases.flatMap { Array(repeating: $0.bytesPerSecond / 10, count: 10 * $0.seconds) }
        let changed = sizes.indices.filter {
            traffic.noteMessage(byteCount: sizes[$0], limit: 8000, now: .milliseconds(100 * $0))
        }
        return changed.map { $0 / 10 }
    }

    @Test("traffic is heavy as soon as it exceeds the limit, and until it is calm for a minute")
    func traffic() {
        #expect(changes((200, 8000)) == [])
        #expect(changes((5, 100), (200, 9000)) == [5])
        #expect(changes((1, 9000), (200, 1100)) == [0])
        #expect(changes((60, 9000), (200, 900)) == [0, 120])
    }
}

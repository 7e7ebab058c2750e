internal import ClusterMetadata
internal import Transport

/// Brokers whose connections were lost a moment ago, though the metadata says that they are active. On one
/// lane.
///
/// Metadata responses that would name such a broker as a leader wait until the controller has fenced it or it
/// answers again. When a leader is killed, clients ask for the new one before it is elected, and librdkafka
/// asks again only a second later if the response still names the old one.
package final class LostBrokers {
    private struct Wait {
        let number: Int
        let timer: TimerID
        let done: () -> Void
    }

    private let lane: Lane
    /// By node ID: until when responses wait for a metadata update about the broker.
    private var deadlines: [Int32: UInt64] = [:]
    private var waits: [Wait] = []
    private var lastNumber = 0

    /// A killed broker is fenced within 200 ms. Without a decision after this time responses say what the
    /// metadata says.
    private static let longestMilliseconds: Int64 = 500
    /// Metadata requests that may wait at once: others are answered as always.
    private static let maximumWaitCount = 10_000

    init(_ lane: Lane) { self.lane = lane }

    /// A connection to the broker was lost while a request was in flight.
    func noteLost(_ id: Int32) {
        if deadlines[id] == nil {
            deadlines[id] = lane.moment(afterMilliseconds: Self.longestMilliseconds)
        }
    }

    /// The broker has answered.
    func noteAnswer(of id: Int32) {
        if deadlines.removeValue(forKey: id) != nil { endWaits() }
    }

    /// Brokers have been fenced or registered, and partitions have got new leaders.
    func brokersChanged(_ brokers: BrokersImage) {
        if deadlines.isEmpty { return }
        deadlines = deadlines.filter { brokers[$0.key]?.isFenced == false }
        endWaits()
    }

    /// Whether responses wait for a metadata update about the broker.
    package func contains(_ id: Int32) -> Bool { deadlines[id].map { $0 > lane.now } ?? false }

    /// Whether the broker has not answered since a connection was lost, however long ago that was.
    func remembers(_ id: Int32) -> Bool { deadlines[id] != nil }

    /// Whether no broker is lost, which is the usual case.
    package var isEmpty: Bool { deadlines.isEmpty }

    /// Calls `done` once, when something is known about a lost broker, or at the latest after half a second.
    package func wait(_ done: @escaping () -> Void) {
        if waits.count >= Self.maximumWaitCount { return done() }
        lastNumber += 1
        let number = lastNumber
        let timer = lane.schedule(afterMilliseconds: Self.longestMilliseconds) { [weak self] in
            self?.end { $0.number == number }
        }
        waits.append(Wait(number: number, timer: timer, done: done))
    }

    private func endWaits() { end { _ in true } }

    private func end(_ isOver: (Wait) -> Bool) {
        let over = waits.filter(isOver)
        waits.removeAll(where: isOver)
        for wait in over {
            lane.cancel(wait.timer)
            wait.done()
        }
    }
}

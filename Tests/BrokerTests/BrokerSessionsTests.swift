import Testing

@testable import Broker
@testable import BrokerCore

/// Sessions of brokers, as a value.
@Suite struct BrokerSessionsTests {
    private let session: UInt64 = 9_000_000_000
    private let second: UInt64 = 1_000_000_000

    /// Checks every tenth of a session, as the controller does.
    private func run(
        _ sessions: inout BrokerSessions, from start: UInt64, to end: UInt64, heartbeats: Set<Int32>
    ) -> [Int32] {
        var now = start
        var found: [Int32] = []
        while now < end {
            let next = sessions.scheduleCheck(sessionNanoseconds: session, now: now)
            for id in heartbeats { sessions.noteHeartbeat(of: id, now: now) }
            now = next
            found += sessions.expired(of: [1, 2], sessionNanoseconds: session, now: now).map(\.brokerID)
        }
        return found
    }

    @Test("A broker whose heartbeats stop expires after its session, at most a tenth of it late")
    func expires() {
        var sessions = BrokerSessions()
        sessions.begin([1, 2], now: second)
        #expect(run(&sessions, from: second, to: 9 * second, heartbeats: [1]) == [])
        let next = sessions.scheduleCheck(sessionNanoseconds: session, now: 10 * second)
        #expect(next == 10 * second + session / 10)
        sessions.noteHeartbeat(of: 1, now: 10 * second)
        let expired = sessions.expired(of: [1, 2], sessionNanoseconds: session, now: next)
        #expect(expired == [.init(brokerID: 2, silentNanoseconds: next - second)])
    }

    @Test("The time in which this process was paused does not count")
    func standstill() {
        var sessions = BrokerSessions()
        sessions.begin([1, 2], now: second)
        let next = sessions.scheduleCheck(sessionNanoseconds: session, now: second)
        #expect(sessions.expired(of: [1, 2], sessionNanoseconds: session, now: next + 60 * second) == [])
        // A broker that this controller has never heard of expires all the same.
        #expect(
            sessions.expired(of: [3], sessionNanoseconds: session, now: next + 60 * second).map(\.brokerID)
                == [3])
    }

    @Test("A new controller gives each broker a whole session, and forgets them when it resigns")
    func begins() {
        var sessions = BrokerSessions()
        sessions.begin([1], now: 100 * second)
        #expect(sessions.lastHeartbeat(of: 1) == 100 * second)
        sessions.end()
        #expect(sessions.lastHeartbeat(of: 1) == nil)
    }
}

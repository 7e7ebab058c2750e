/// When the active controller last received a heartbeat of each broker (KIP-631). Kept in memory only: a new
/// controller gives each broker a whole session.
struct BrokerSessions {
    /// In nanoseconds of the monotonic clock.
    private var heartbeats: [Int32: UInt64] = [:]
    /// When `expired` is due to be called.
    private var nextCheck: UInt64 = 0

    /// A broker whose heartbeats have stopped.
    struct Expired: Equatable {
        let brokerID: Int32
        let silentNanoseconds: UInt64
    }

    /// Begins a session for each broker.
    mutating func begin(_ brokerIDs: some Sequence<Int32>, now: UInt64) {
        heartbeats = [:]
        for id in brokerIDs { heartbeats[id] = now }
    }

    mutating func end() { heartbeats = [:] }

    mutating func noteHeartbeat(of brokerID: Int32, now: UInt64) { heartbeats[brokerID] = now }

    /// Nil: this controller has not received any.
    func lastHeartbeat(of brokerID: Int32) -> UInt64? { heartbeats[brokerID] }

    /// - Returns: when to call `expired` next, so that a session ends at most a tenth of its length late.
    mutating func scheduleCheck(sessionNanoseconds: UInt64, now: UInt64) -> UInt64 {
        nextCheck = now + max(sessionNanoseconds / 10, Self.shortestCheckNanoseconds)
        return nextCheck
    }

    private static let shortestCheckNanoseconds: UInt64 = 10_000_000

    /// The brokers whose sessions have expired.
    ///
    /// If the call comes late, this process was paused (SIGSTOP, a suspended machine) and could receive no
    /// heartbeats: that time does not count.
    mutating func expired(
        of brokerIDs: some Sequence<Int32>, sessionNanoseconds: UInt64, now: UInt64
    ) -> [Expired] {
        let late = now - min(nextCheck, now)
        if late > sessionNanoseconds / 10 {
            for id in heartbeats.keys { heartbeats[id, default: 0] += late }
        }
        return brokerIDs.compactMap { id in
            let last = heartbeats[id] ?? 0
            return last + sessionNanoseconds > now
                ? nil : Expired(brokerID: id, silentNanoseconds: now - last)
        }
    }
}

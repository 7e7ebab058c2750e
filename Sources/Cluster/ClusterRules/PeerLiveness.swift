/// What a broker knows about the other brokers from its pings.
///
/// Silence is counted in ticks, not read from a clock. A tick that comes late does not count, so a broker
/// that was paused or starved itself blames no peer for the answers that it has not read yet.
public struct PeerLiveness: Sendable {
    /// How a ping has ended.
    public enum Outcome: Hashable, Sendable {
        /// - Parameters:
        ///   - hasSteppedDown: the peer is cut off from the controller and others.
        ///   - knowsSuccessors: its metadata are newer, and have taken leaderships from this broker.
        case answered(hasSteppedDown: Bool = false, knowsSuccessors: Bool = false)
        /// No process listens at its address.
        case refused
        case failed
    }

    private struct Peer {
        var isAsked = false
        /// Since the first ping that it has not answered; nil if there is none.
        var silentTicks: Int?
        var isRefused = false
        var hasSteppedDown = false
        /// The answers in a row that knew of successors.
        var deposalCount = 0

        var isSilent: Bool { silentTicks ?? 0 >= PeerLiveness.ticksPerTimeout }
    }

    /// A peer is silent when a ping has had no answer for so many ticks.
    public static let ticksPerTimeout = 3
    /// After one such answer the metadata are usually on their way.
    private static let deposingAnswers = 2

    private var peers: [Int32: Peer] = [:]

    public init() {}

    /// - Parameters:
    ///   - active: the other brokers that are active.
    ///   - isLate: this process has not run for a good part of the time since the last tick.
    /// - Returns: the peers to ping.
    public mutating func tick(_ active: [Int32], isLate: Bool) -> [Int32] {
        let before = peers
        peers = [:]
        var due: [Int32] = []
        for id in active {
            var peer = before[id] ?? Peer()
            peer.silentTicks = peer.silentTicks.map { min($0 + (isLate ? 0 : 1), Self.ticksPerTimeout) } ?? 0
            // What a peer said before it fell silent may be outdated, and it cannot take that back.
            if peer.isSilent { peer.deposalCount = 0 }
            if !peer.isAsked { due.append(id) }
            peer.isAsked = true
            peers[id] = peer
        }
        return due
    }

    /// A ping has ended.
    public mutating func note(_ outcome: Outcome, of id: Int32) {
        guard var peer = peers[id] else { return }
        peer.isAsked = false
        peer.isRefused = outcome == .refused
        if case .answered(let hasSteppedDown, let knowsSuccessors) = outcome {
            peer.silentTicks = nil
            peer.hasSteppedDown = hasSteppedDown
            peer.deposalCount = knowsSuccessors ? min(peer.deposalCount + 1, Self.deposingAnswers) : 0
        }
        peers[id] = peer
    }

    private func ids(where isIncluded: (Peer) -> Bool) -> Set<Int32> {
        Set(peers.filter { isIncluded($0.value) }.keys)
    }

    /// Whether an answer is overdue.
    public var hasSuspects: Bool { peers.values.contains { $0.silentTicks ?? 0 > 0 } }

    /// The peers to report to the controller.
    public var unreachable: Set<Int32> { ids { $0.isSilent || $0.hasSteppedDown } }

    /// The peers that may be running without this broker. One that refuses connections has ended.
    public var silent: Set<Int32> { ids { $0.isSilent && !$0.isRefused } }

    /// Whether other brokers lead in place of this one, which cannot learn that from the controller.
    public var isDeposed: Bool { peers.values.contains { $0.deposalCount >= Self.deposingAnswers } }
}

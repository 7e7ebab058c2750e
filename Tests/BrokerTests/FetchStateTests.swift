import Testing

@testable import Broker
@testable import BrokerCore

@Suite("The states of a fetch")
struct FetchStateTests {
    private static let readEnds: [FetchState.Event] = [
        .readFoundAnswer, .readFoundTooLittle, .readFoundCold, .readFoundCaughtUp, .readFoundClosed,
    ]
    private static let reading: [FetchState] = [.reading, .readingStale]
    private static let finished: [FetchState] = [.answered, .abandoned]
    /// The fetch depends on a partition, a timer or the lane's queue to go on.
    private static let parked = FetchState.allCases.filter {
        !(reading + finished + [.preparing]).contains($0)
    }

    private func successors(of state: FetchState) -> [FetchState] {
        FetchState.Event.allCases.compactMap { state.next(after: $0) }
    }

    @Test("every state can be reached, and only a finished fetch has no next state")
    func reachability() {
        var reached: [FetchState] = [.preparing]
        var index = 0
        while index < reached.count {
            for next in successors(of: reached[index]) where !reached.contains(next) { reached.append(next) }
            index += 1
        }
        #expect(Set(reached) == Set(FetchState.allCases))
        #expect(FetchState.allCases.filter { successors(of: $0).isEmpty } == Self.finished)
    }

    @Test("a read ends only when the lanes have reported, and a report ends nothing else")
    func reads() {
        for state in FetchState.allCases {
            for event in FetchState.Event.allCases {
                let next = state.next(after: event)
                if Self.readEnds.contains(event) {
                    #expect((next != nil) == Self.reading.contains(state), "\(state), \(event)")
                    #expect(next != .reading && next != .readingStale, "\(state), \(event)")
                } else if Self.reading.contains(state) {
                    #expect(next == nil || next == .readingStale, "\(state), \(event)")
                }
            }
        }
    }

    @Test("after a wake-up a fetch reads again or finishes before it sleeps")
    func wakeUps() throws {
        let woken: [FetchState] = [.readingStale, .woken, .idleWoken]
        for state in Self.reading + Self.parked {
            let next = state.next(after: .wakeUp)
            // A second wake-up must not queue the fetch twice.
            #expect((next == nil) == woken.contains(state), "\(state)")
            #expect(woken.contains(next ?? state), "\(state)")
        }
        for state in woken {
            #expect(successors(of: state).allSatisfy { (Self.finished + [.reading, .woken]).contains($0) })
        }
        for state in Self.parked { #expect(state.next(after: .dequeued) == .reading, "\(state)") }
    }

    @Test("a fetch that waits ends with its connection and reacts to its timer")
    func endings() {
        for state in Self.parked {
            #expect(state.next(after: .connectionEnded) == .abandoned, "\(state)")
            #expect(state.next(after: .timeUp) == (state.isIdle ? .answered : .reading), "\(state)")
            #expect(state.next(after: .followerAskedForMore) == (state.isIdle ? .answered : nil), "\(state)")
        }
        for state in Self.reading { #expect(state.next(after: .readFoundClosed) == .abandoned) }
    }

    @Test("only a follower that is caught up becomes idle")
    func idling() {
        for state in FetchState.allCases {
            for event in FetchState.Event.allCases {
                let becomesIdle =
                    state == .reading && event == .readFoundCaughtUp
                    || state == .waiting && event == .timeUpCaughtUp
                #expect((state.next(after: event) == .idle) == becomesIdle, "\(state), \(event)")
            }
        }
    }
}

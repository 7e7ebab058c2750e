import Testing

@testable import LogStorage

/// Walks a table of transitions.
private struct Walk<State: CaseIterable & Hashable, Event: CaseIterable> {
    let next: (State, Event) -> State?

    func successors(of state: State) -> Set<State> { Set(Event.allCases.compactMap { next(state, $0) }) }

    /// - Parameter avoided: is not entered.
    func reachable(from start: State, avoiding avoided: State? = nil) -> Set<State> {
        var (found, open): (Set<State>, [State]) = ([start], [start])
        while let state = open.popLast() {
            for other in successors(of: state) where other != avoided && found.insert(other).inserted {
                open.append(other)
            }
        }
        return found
    }

    func states(allowing event: Event) -> [State] { State.allCases.filter { next($0, event) != nil } }

    var usesAllEvents: Bool { Event.allCases.allSatisfy { !states(allowing: $0).isEmpty } }
}

@Suite("The tables of the storage engine's states")
struct StateTableTests {
    private let writer = Walk<WriterState, WriterState.Event> { $0.next(after: $1) }
    private let log = Walk<LogState, LogState.Event> { $0.next(after: $1) }
    private let segment = Walk<SegmentState, SegmentState.Event> { $0.next(after: $1) }

    @Test("each state can be reached, and each event can happen")
    func nothingIsUnused() {
        #expect(writer.reachable(from: .ready) == Set(WriterState.allCases))
        #expect(log.reachable(from: .new).union(log.reachable(from: .untouched)) == Set(LogState.allCases))
        // A planned segment takes over the files that its step has made.
        #expect(segment.reachable(from: .active) == Set(SegmentState.allCases).subtracting([.planned]))
        #expect(writer.usesAllEvents && log.usesAllEvents && segment.usesAllEvents)
    }

    @Test("a writer gets ready again unless its disk has failed", arguments: WriterState.allCases)
    func writerGoesOn(from state: WriterState) {
        let isOver = state == .failed || state == .closed
        #expect(writer.reachable(from: state).contains(.ready) != isOver)
        #expect(state.next(after: .diskFailed) == (isOver ? nil : .failed))
        #expect(state.next(after: .closed) == .closed)
    }

    @Test("one step runs at a time, and none while the writer is held or has to report a failure")
    func oneStep() {
        #expect(writer.states(allowing: .stepBegan) == [.ready])
        #expect(writer.states(allowing: .stepEnded) == [.running])
        #expect(writer.successors(of: .running) == [.ready, .failed, .closed])
    }

    @Test("a new log changes only through its saving, and no log opens again")
    func saving() {
        #expect(log.reachable(from: .new, avoiding: .saving) == [.new, .closed])
        #expect(log.reachable(from: .changed) == [.changed, .closed])
        #expect(log.successors(of: .closed).isEmpty)
        #expect(log.states(allowing: .closed) == LogState.allCases.filter { $0 != .closed })
    }

    @Test("a segment is sealed only with open files, and takes no appends while it is renamed")
    func sealing() {
        #expect(segment.states(allowing: .sealed) == [.active])
        #expect(segment.successors(of: .renaming) == [.sealed])
        #expect(segment.states(allowing: .renameBegan).allSatisfy { $0.isSealed })
        #expect(segment.states(allowing: .released) == SegmentState.allCases)
    }
}

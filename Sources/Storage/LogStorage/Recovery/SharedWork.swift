internal import Base

/// A list of work items that several threads process, and the results that they produce.
final class SharedWork<Item: Sendable, Outcome: Sendable>: Sendable {
    private struct State: Sendable {
        var next = 0
        var results: [Outcome] = []
    }

    private let items: [Item]
    private let state = Locked(State())

    init(_ items: [Item]) { self.items = items }

    var count: Int { items.count }
    var results: [Outcome] { state.withLock { $0.results } }

    /// Returns the next unprocessed item; nil when none is left.
    func claimNext() -> Item? {
        let index = state.withLock { state in
            defer { state.next += 1 }
            return state.next
        }
        return index < items.count ? items[index] : nil
    }

    func finish(_ outcome: Outcome) { state.withLock { $0.results.append(outcome) } }
}

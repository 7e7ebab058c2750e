internal import Base

/// A shared value, and the tasks that wait until it meets their conditions.
final class Waiters<State: Sendable>: Sendable {
    /// Runs under the lock. It may change the state if it returns true, for example to take a resource.
    typealias Condition = @Sendable (inout State) -> Bool

    private struct Waiter {
        let ticket: UInt64
        let condition: Condition
        /// Gets whether the condition was met.
        let continuation: CheckedContinuation<Bool, Never>
    }

    private struct Line {
        var state: State
        var waiters: ArraySlice<Waiter> = []
        var lastTicket: UInt64 = 0
    }

    private let line: Locked<Line>
    private let areServedInOrder: Bool

    /// - Parameter areServedInOrder: no task passes an earlier one, so that large demands cannot starve.
    init(_ state: State, areServedInOrder: Bool) {
        line = Locked(Line(state: state))
        self.areServedInOrder = areServedInOrder
    }

    var state: State { line.withLock { $0.state } }

    var count: Int { line.withLock { $0.waiters.count } }

    /// Changes the state, and resumes the tasks whose conditions are met.
    func change(_ body: (inout State) -> Void) { update { body(&$0.state) } }

    /// Returns when `condition` has returned true.
    func wait(until condition: @escaping Condition) async throws(DurableLogError) {
        if Task.isCancelled { throw .cancelled }
        guard let ticket = takeTicket(unless: condition) else { return }
        let isMet = await withTaskCancellationHandler {
            await withCheckedContinuation { continuation in
                update {
                    $0.waiters.append(
                        Waiter(ticket: ticket, condition: condition, continuation: continuation))
                }
                // The handler may have run before the waiter was listed.
                if Task.isCancelled { cancel(ticket) }
            }
        } onCancel: {
            cancel(ticket)
        }
        if !isMet { throw .cancelled }
    }

    func waitIgnoringCancellation(until condition: @escaping Condition) async {
        guard let ticket = takeTicket(unless: condition) else { return }
        _ = await withCheckedContinuation { continuation in
            update {
                $0.waiters.append(Waiter(ticket: ticket, condition: condition, continuation: continuation))
            }
        }
    }

    private func takeTicket(unless condition: Condition) -> UInt64? {
        line.withLock { line in
            if !areServedInOrder || line.waiters.isEmpty, condition(&line.state) { return nil }
            line.lastTicket += 1
            return line.lastTicket
        }
    }

    private func cancel(_ ticket: UInt64) {
        var cancelled: Waiter?
        update { line in
            guard let index = line.waiters.firstIndex(where: { $0.ticket == ticket }) else { return }
            cancelled = line.waiters.remove(at: index)
        }
        cancelled?.continuation.resume(returning: false)
    }

    private func update(_ body: (inout Line) -> Void) {
        var served: [Waiter] = []
        line.withLock { line in
            body(&line)
            if line.waiters.isEmpty { return }
            var passed: [Waiter] = []
            while let waiter = line.waiters.first {
                if waiter.condition(&line.state) {
                    served.append(waiter)
                } else if areServedInOrder {
                    return
                } else {
                    passed.append(waiter)
                }
                line.waiters.removeFirst()
            }
            line.waiters = passed[...]
        }
        for waiter in served { waiter.continuation.resume(returning: true) }
    }
}

internal import Base

/// Remembers answers that do not change. Tasks that need the same one share a call, and a failure is not
/// remembered. It is thread-safe.
final class AnswerCache<Key: Hashable & Sendable, Answer: Sendable>: Sendable {
    private typealias Waiter = PendingResult<Result<Answer, any Error>>

    private struct State {
        var answers: [Key: Answer] = [:]
        var waiters: [Key: [Waiter]] = [:]
    }

    private let state = Locked(State())
    /// Records from outside decide how many schemas a reader meets.
    private let capacity: Int

    init(capacity: Int = 1_000) { self.capacity = capacity }

    /// - Throws: also `ClientError.cancelled`. The call then continues for the other tasks.
    func answer(for key: Key, ask: @escaping @Sendable () async throws -> Answer) async throws -> Answer {
        if let answer = state.withLock({ $0.answers[key] }) { return answer }
        let waiter = Waiter()
        let isFirst: Bool = state.withLock { state in
            if let answer = state.answers[key] {
                waiter.finish(.success(.success(answer)))
                return false
            }
            state.waiters[key, default: []].append(waiter)
            return state.waiters[key]?.count == 1
        }
        if isFirst {
            Task {
                do {
                    finishCall(for: key, .success(try await ask()))
                } catch {
                    finishCall(for: key, .failure(error))
                }
            }
        }
        return try await waiter.value().get()
    }

    private func finishCall(for key: Key, _ result: Result<Answer, any Error>) {
        let waiters: [Waiter] = state.withLock { state in
            if case .success(let answer) = result {
                // Starting afresh drops what is no longer used, without any bookkeeping for each record.
                if state.answers.count >= capacity { state.answers.removeAll() }
                state.answers[key] = answer
            }
            return state.waiters.removeValue(forKey: key) ?? []
        }
        for waiter in waiters { waiter.finish(.success(result)) }
    }
}

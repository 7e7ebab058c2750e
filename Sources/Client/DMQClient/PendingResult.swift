internal import Base

/// A result that one task waits for. The first call of `finish` counts, so that an operation and the
/// cancellation of the task can race. Any thread.
final class PendingResult<Value: Sendable>: Sendable {
    typealias Outcome = Result<Value, ClientError>

    private let state = Locked<(outcome: Outcome?, waiter: CheckedContinuation<Outcome, Never>?)>((nil, nil))

    func finish(_ outcome: Outcome) {
        let waiter = state.withLock { state in
            if state.outcome == nil { state.outcome = outcome }
            return state.waiter.take()
        }
        waiter?.resume(returning: outcome)
    }

    /// Waits for the result, also in a cancelled task.
    func outcome() async -> Outcome {
        await withCheckedContinuation { continuation in
            let known = state.withLock { state in
                if state.outcome == nil { state.waiter = continuation }
                return state.outcome
            }
            if let known { continuation.resume(returning: known) }
        }
    }

    /// Waits for the result.
    /// - Throws: `cancelled` if the task is cancelled first.
    func value() async throws(ClientError) -> Value {
        try await withTaskCancellationHandler {
            await outcome()
        } onCancel: {
            finish(.failure(.cancelled))
        }.get()
    }
}

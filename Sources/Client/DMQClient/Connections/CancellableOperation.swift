internal import Transport

/// Work on the client's lane that ends early when its task is cancelled or the client is closed.
private final class CancellableOperation<Value: Sendable>: ClientMember, @unchecked Sendable {
    // @unchecked: `cleanUp` is touched on the client's lane only.

    let result = PendingResult<Value>()
    var cleanUp: (() -> Void)?

    func clientClosed() {
        result.finish(.failure(.closed))
        cleanUp.take()?()
    }
}

extension Client {
    /// Runs `body` on the lane, and waits for its result or for the cancellation of the task.
    /// - Parameter body: returns a closure that releases its resources, which is called on the lane however
    ///   the wait ends.
    func performCancellably<Value: Sendable>(
        _ body: @escaping @Sendable (ClientCore, PendingResult<Value>) -> (() -> Void)?
    ) async throws(ClientError) -> Value {
        if Task.isCancelled { throw .cancelled }
        let (core, operation) = (core, CancellableOperation<Value>())
        let isTaken = core.lane.submit {
            core.join(operation)
            if !core.isClosed { operation.cleanUp = body(core, operation.result) }
        }
        if !isTaken { throw .closed }
        defer {
            _ = core.lane.submit {
                core.leave(operation)
                operation.cleanUp.take()?()
            }
        }
        return try await operation.result.value()
    }

    /// Waits for a time on the client's clock.
    @_spi(Commands) public func pause(milliseconds: Int64) async throws(ClientError) {
        try await performCancellably { (core, result: PendingResult<Void>) in
            var timer: TimerID?
            timer = core.lane.schedule(afterMilliseconds: milliseconds) {
                timer = nil
                result.finish(.success(()))
            }
            return { if let timer { core.lane.cancel(timer) } }
        }
    }
}

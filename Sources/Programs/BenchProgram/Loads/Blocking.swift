import Base
import DMQClient
import SystemIO

/// Runs `work` in a task and `meanwhile` here, for the benchmarks of a suite, which block their thread.
/// Returns or throws only when both have ended.
func blocking<Value: Sendable>(
    _ work: @escaping @Sendable () async throws -> Value, meanwhile: () throws -> Void = {}
) throws -> Value {
    let outcome = Locked<Result<Value, any Error>?>(nil)
    let isDone = Pause()
    Task.detached {
        let result = await Task { try await work() }.result
        outcome.withLock { $0 = result }
        isDone.end()
    }
    let own = Result { try meanwhile() }
    isDone.wait(nanoseconds: .max)
    try own.get()
    guard let result = outcome.withLock({ $0 }) else { invariantFailed("a task ended without a result") }
    return try result.get()
}

/// Closes the client when `body` has ended.
func withClient<Value: Sendable>(
    _ configuration: ClientConfiguration, _ body: @escaping @Sendable (Client) async throws -> Value
) async throws -> Value {
    let client = try Client(configuration)
    let result = await Task { try await body(client) }.result
    await client.close()
    return try result.get()
}

internal import KafkaProtocol
internal import RecordFormat

extension Coordination {
    /// Runs `body` with a session, which is renewed in the background and ended afterwards.
    ///
    /// If the session has ended, or could not be renewed for its time-out, `body` is cancelled: other
    /// programs may hold its leases.
    /// - Throws: what `body` throws, or `sessionEnded`.
    @discardableResult
    public func withSession<Value: Sendable>(
        name: String = "", timeoutMilliseconds: Int32 = 10_000,
        _ body: @escaping @Sendable (CoordinationSession) async throws -> Value
    ) async throws -> Value {
        let session = try await beginSession(name: name, timeoutMilliseconds: timeoutMilliseconds)
        let outcome = await withThrowingTaskGroup(of: Value.self) { group in
            group.addTask { try await body(session) }
            group.addTask { throw await keepAlive(session) }
            defer { group.cancelAll() }
            let first = await group.nextResult()
            // After a cancellation the result of `body` counts, not the end of the renewals.
            if case .failure(ClientError.cancelled)? = first, Task.isCancelled {
                return await group.nextResult()
            }
            return first
        }
        // If this fails, the session expires.
        try? await endSession(session)
        guard let outcome else { throw ClientError.cancelled }
        return try outcome.get()
    }

    /// Renews a session three times in each time-out.
    /// - Returns: why the renewals have ended.
    private func keepAlive(_ session: CoordinationSession) async -> ClientError {
        let timeout = Int64(session.timeoutMilliseconds)
        var renewedAt = nowMilliseconds
        do throws(ClientError) {
            while true {
                try await client.pause(milliseconds: max(renewedAt + timeout / 3 - nowMilliseconds, 0))
                // The controller counts from the arrival of the request, which is later.
                let sentAt = nowMilliseconds
                let limits = CallLimits(
                    milliseconds: max(renewedAt + timeout - sentAt, 1), requestMilliseconds: timeout / 3)
                try await ask(.renewSession, CoordinateRequest(sessionID: session.id), limits: limits)
                renewedAt = sentAt
            }
        } catch {
            return error.isRetriable ? .sessionEnded(session.id) : error
        }
    }

    /// Begins a session that the caller renews. Its time-out is 1 second to 1 hour.
    public func beginSession(
        name: String = "", timeoutMilliseconds: Int32 = 10_000
    ) async throws(ClientError) -> CoordinationSession {
        let request = CoordinateRequest(name: name, sessionTimeoutMilliseconds: timeoutMilliseconds)
        return CoordinationSession(try first(of: try await ask(.beginSession, request).sessions))
    }

    /// Restarts the time-out of a session.
    /// - Throws: `sessionEnded` if it is too late.
    public func renewSession(_ session: CoordinationSession) async throws(ClientError) {
        try await ask(.renewSession, CoordinateRequest(sessionID: session.id))
    }

    /// Ends a session unless it has ended, which frees its leases and deletes its keys. Works in a cancelled
    /// task too.
    public func endSession(_ session: CoordinationSession) async throws(ClientError) {
        let milliseconds = min(Int64(session.timeoutMilliseconds), client.configuration.apiMilliseconds)
        do throws(ClientError) {
            try await askIgnoringCancellation(
                .endSession, CoordinateRequest(sessionID: session.id),
                limits: CallLimits(milliseconds: milliseconds))
        } catch {
            guard case .sessionEnded = error else { throw error }
        }
    }

    /// All sessions of the cluster.
    public func sessions() async throws(ClientError) -> [CoordinationSession] {
        try await pages(.readSessions, CoordinateRequest()) { $0.sessions.last?.sessionID.description }
            .flatMap(\.sessions).map(CoordinationSession.init)
    }
}

internal import KafkaProtocol

extension Coordination {
    /// A broker may still grant a lease whose request was abandoned. So requests are short, and cancellation
    /// takes effect between them.
    private static let leaseWaitMilliseconds: Int64 = 1_000

    /// Waits for a lease, and holds it with a session of its own while `body` runs. If the session is lost,
    /// `body` is cancelled.
    /// - Throws: what `body` throws, or `sessionEnded`.
    @discardableResult
    public func withLease<Value: Sendable>(
        _ name: String, timeoutMilliseconds: Int32 = 10_000,
        _ body: @escaping @Sendable (CoordinationLease) async throws -> Value
    ) async throws -> Value {
        try await withSession(name: name, timeoutMilliseconds: timeoutMilliseconds) { session in
            while true {
                if let lease = try await acquireLease(name, for: session, waitMilliseconds: .max) {
                    return try await body(lease)
                }
            }
        }
    }

    /// Takes a lease. Waiting for it renews the session.
    /// - Returns: nil if another session still holds it after `waitMilliseconds`.
    public func acquireLease(
        _ name: String, for session: CoordinationSession, waitMilliseconds: Int64 = 0
    ) async throws(ClientError) -> CoordinationLease? {
        let (start, longestWait) = (nowMilliseconds, max(waitMilliseconds, 0))
        var left = longestWait
        repeat {
            if Task.isCancelled { throw .cancelled }
            let wait = Int32(min(left, Self.leaseWaitMilliseconds))
            let request = CoordinateRequest(sessionID: session.id, name: name, maxWaitMilliseconds: wait)
            let lease = try first(of: try await askIgnoringCancellation(.acquireLease, request).leases)
            if lease.sessionID == session.id { return CoordinationLease(lease) }
            left = longestWait - (nowMilliseconds - start)
        } while left > 0
        return nil
    }

    /// Frees a lease if its session holds it. Works in a cancelled task too.
    /// - Throws: `sessionEnded` if the lease was lost with its session.
    public func releaseLease(_ lease: CoordinationLease) async throws(ClientError) {
        do throws(ClientError) {
            try await askIgnoringCancellation(
                .releaseLease, CoordinateRequest(sessionID: lease.sessionID, name: lease.name))
        } catch {
            if error.code != .resourceNotFound { throw error }
        }
    }

    /// A lease with its holder; nil if it is free.
    public func lease(_ name: String) async throws(ClientError) -> CoordinationLease? {
        try await ask(.readLease, CoordinateRequest(name: name)).leases.first.map(CoordinationLease.init)
    }

    /// The leases that are held, ordered by name.
    public func leases(prefix: String = "") async throws(ClientError) -> [CoordinationLease] {
        try await pages(.readLeases, CoordinateRequest(name: prefix)) { $0.leases.last?.name }
            .flatMap(\.leases).map(CoordinationLease.init)
    }
}

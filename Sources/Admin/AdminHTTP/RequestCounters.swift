internal import Synchronization

/// What the HTTP interface counts of itself.
public final class RequestCounters: Sendable {
    private let requests = Atomic<Int>(0)
    private let errors = Atomic<Int>(0)
    private let refusedConnections = Atomic<Int>(0)

    /// Requests that were answered.
    public var requestCount: Int { requests.load(ordering: .relaxed) }
    /// Those of them whose status was 500 or more.
    public var errorCount: Int { errors.load(ordering: .relaxed) }
    /// Connections that were refused, as there were too many or the node was stopping.
    public var refusedConnectionCount: Int { refusedConnections.load(ordering: .relaxed) }

    func noteAnswer(status: Int) {
        requests.add(1, ordering: .relaxed)
        if status >= 500 { errors.add(1, ordering: .relaxed) }
    }

    func noteRefusedConnection() { refusedConnections.add(1, ordering: .relaxed) }
}

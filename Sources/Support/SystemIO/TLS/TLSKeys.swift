internal import Base

/// The context for new connections, which changes when keys and certificates are replaced. Any thread.
public final class TLSKeys: Sendable {
    private let context: Locked<TLSContext>

    public init(_ context: TLSContext) { self.context = Locked(context) }

    /// Connections keep the context that they began with.
    public var current: TLSContext {
        get { context.withLock { $0 } }
        set { context.withLock { $0 = newValue } }
    }
}

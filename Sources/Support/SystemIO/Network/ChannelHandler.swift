/// Names a connection, a listener or a watched descriptor within one `ReadinessNetwork`. Never used again.
public struct ChannelID: Hashable, Sendable {
    let index: UInt32
    let generation: UInt32

    var number: UInt64 { UInt64(generation) << 32 | UInt64(index) }
}

/// Told what happens to a connection, on the thread that polls. May call the network from within.
public protocol ChannelHandler: AnyObject {
    /// The receive that was asked for brought bytes: `ownByteCount` in the buffer that came with it, filled
    /// first, and the rest in shared memory. Nothing is received until it is asked for again.
    func channelReceived(ownByteCount: Int, shared: BufferSlice?)

    /// Nothing more comes. No further call of this channel follows.
    /// - Parameter error: nil when the peer has finished sending.
    func channelEnded(_ error: Errno?)

    /// `awaitReadable`: there are bytes, or the end.
    func channelReadable()

    /// `awaitWritable`: the kernel takes bytes again, or the connection that was begun has come to something.
    func channelWritable()
}

/// Told of connections to a listener, on the thread that polls.
public protocol AcceptHandler: AnyObject {
    func accepted(_ socket: Socket)
    /// The kernel refuses to accept for now (`tooManyOpenFiles`, `noMemory`, ...): nothing is accepted until
    /// `resumeAccepting`.
    func acceptFailed(_ error: Errno)
}

/// Told of each signal of a watched event descriptor, on the thread that polls.
public protocol ReadinessHandler: AnyObject {
    func descriptorReady()
}

/// Told, on the thread that polls, when it goes to sleep in the kernel and when it is back.
///
/// Between the two calls the polling thread does not touch the `ReadinessNetwork`. Another thread may then
/// call all methods but `poll`, as long as the observer keeps the two threads apart.
public protocol WaitObserver: AnyObject {
    func waitBegins()
    func waitEnded()
}

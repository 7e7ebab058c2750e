internal import Base
internal import Glibc

/// A lane's source of network events: one wait in epoll covers all connections, listeners and descriptors.
///
/// A connection is watched for changes only, so it counts as readable until a receive would block or gives
/// less than was asked for. Sending bypasses this class: `Socket.sendNow` does not block, and the caller uses
/// `awaitWritable` if the socket's buffer is full. The first thread that polls owns the object.
public final class ReadinessNetwork {
    private var places: ContiguousArray<ChannelPlace> = []
    private var states: ContiguousArray<ChannelState> = []
    private var free: ContiguousArray<UInt32> = []
    /// Connections that wait for something which is known to be there.
    private var ready = Backlog<ChannelID>()
    private var memory: SharedReceiveMemory
    /// Of this poll.
    private var receivedByteCount = 0
    private let poller: EpollPoller

    /// Connections accepted at once from one listener, so that a flood of them does not hold up the others.
    private static let acceptsPerEvent = 64
    /// A poll that has received so much receives no more from connections that it has served: more would
    /// leave the processor's cache before it is worked off, and keep the others waiting.
    private static let gatheredByteCount = 512 << 10
    /// How often a poll goes back to a connection. Bounds what many small receives cost the others.
    private static let furtherRounds = 16

    /// - Parameter pool: where memory to receive into comes from.
    /// - Throws: when the process has no descriptors left.
    public init(pool: BufferShare) throws(IOError) {
        poller = try EpollPoller()
        memory = SharedReceiveMemory(pool: pool)
    }

    // MARK: Channels

    /// Adds a connection. The handler is held until `remove`.
    public func add(_ socket: Socket, _ handler: any ChannelHandler) throws(IOError) -> ChannelID {
        try register(socket.descriptor, socket, .connection(handler), .edges)
    }

    /// Adds a listening socket, and accepts its connections from now on.
    public func accept(from listener: Socket, _ handler: any AcceptHandler) throws(IOError) -> ChannelID {
        try register(listener.descriptor, listener, .listener(handler), .level)
    }

    /// Watches an event descriptor that stays open until `remove`. Each signal is reported once, whether the
    /// earlier ones were read or not. One report without a signal is possible.
    public func watch(_ descriptor: Int32, _ handler: any ReadinessHandler) throws(IOError) -> ChannelID {
        try register(descriptor, nil, .descriptor(handler), .edges)
    }

    private func register(
        _ descriptor: Int32, _ socket: Socket?, _ target: ChannelTarget, _ mode: WatchMode
    ) throws(IOError) -> ChannelID {
        let index: Int
        if let known = free.popLast() {
            index = Int(known)
        } else {
            index = places.count
            places.append(ChannelPlace())
            states.append(ChannelState())
            free.reserveCapacity(places.capacity)
        }
        let channel = ChannelID(index: UInt32(index), generation: states[index].generation)
        do {
            try poller.watch(descriptor, mode, channel.number)
        } catch {
            free.append(UInt32(index))
            throw error
        }
        states[index].descriptor = descriptor
        places[index].socket = socket
        places[index].target = target
        return channel
    }

    /// Has what a connection receives from now on decrypted by `session`, whose handshake is done.
    public func secure(_ channel: ChannelID, with session: TLSSession) {
        guard let index = index(of: channel) else { return }
        places[index].session = session
        states[index].isSecure = true
        // The session may hold bytes that came with the end of the handshake.
        states[index].isReadable = true
    }

    /// Goes on accepting after `acceptFailed`.
    public func resumeAccepting(_ channel: ChannelID) {
        guard let index = index(of: channel), states[index].isPaused else { return }
        states[index].isPaused = false
        poller.change(states[index].descriptor, to: .level, channel.number)
    }

    /// Forgets a channel: its handler is not called again. The socket is closed with its last reference.
    public func remove(_ channel: ChannelID) {
        guard let index = index(of: channel) else { return }
        poller.forget(states[index].descriptor)
        let generation = states[index].generation &+ 1
        places[index] = ChannelPlace()
        states[index] = ChannelState()
        states[index].generation = generation
        free.append(UInt32(index))
    }

    /// The channel's place; nil when it was removed.
    private func index(of channel: ChannelID) -> Int? {
        let index = Int(channel.index)
        return index < states.count && states[index].generation == channel.generation
            && states[index].descriptor >= 0 ? index : nil
    }

    // MARK: Asking

    /// Asks for the next bytes of a connection, once: into `own` as far as it reaches, then at most
    /// `sharedLimit` bytes into shared memory. One of them must have room.
    public func receive(_ channel: ChannelID, into own: BufferSlice?, sharedLimit: Int) {
        guard let index = index(of: channel) else { return }
        invariant(!states[index].wantsReceive, "a second receive of one connection")
        invariant(own != nil || sharedLimit > 0, "a receive of nothing")
        places[index].own = own
        states[index].sharedLimit = sharedLimit
        states[index].wantsReceive = true
        queueIfReadable(channel, index)
    }

    /// Asks to be told once when there are bytes to receive, without taking them.
    /// - Parameter isMoreNeeded: those that are there were looked at and are too few. The socket must know
    ///   how many are enough (`Socket.setReadableByteCount`).
    public func awaitReadable(_ channel: ChannelID, isMoreNeeded: Bool) {
        guard let index = index(of: channel) else { return }
        // What comes from now on is a new change.
        if isMoreNeeded { states[index].isReadable = false }
        states[index].wantsReadable = true
        queueIfReadable(channel, index)
    }

    /// Asks to be told once when the kernel takes bytes again. Call it after a send that would have blocked,
    /// or after a connect was begun: only then does epoll report a change.
    public func awaitWritable(_ channel: ChannelID) {
        guard let index = index(of: channel) else { return }
        states[index].wantsWritable = true
    }

    private func queueIfReadable(_ channel: ChannelID, _ index: Int) {
        if !states[index].isReadable || states[index].isQueued { return }
        states[index].isQueued = true
        ready.append(channel)
    }

    // MARK: Polling

    /// Whether a connection is known to be ready, and is served only by the next poll.
    public var isOwed: Bool { !ready.isEmpty }

    /// Delivers what has happened; when nothing has, waits for it up to `waitNanoseconds` (nil: without
    /// limit; 0: not at all). Does not wait while asked-for bytes are known to be there.
    /// - Parameter observer: told of the wait, if there is one.
    /// - Returns: whether anything has happened.
    @discardableResult
    public func poll(waitNanoseconds: UInt64?, _ observer: (any WaitObserver)? = nil) -> Bool {
        let wait = ready.isEmpty ? waitNanoseconds : 0
        let count = poller.wait(nanoseconds: wait, wait == 0 ? nil : observer)
        receivedByteCount = 0
        // Those that are known to be ready had their turn before the wait of this one: each gets one more.
        let known = ready.count
        var number = 0
        while number < count {
            handleEvent(poller.event(number))
            number += 1
        }
        serveReady(known)
        // What else is there is taken too as long as it is little, so that it shares what follows: a write,
        // an answer, the next wait.
        var rounds = Self.furtherRounds
        while rounds > 0 && !ready.isEmpty && receivedByteCount < Self.gatheredByteCount {
            rounds -= 1
            serveReady(ready.count)
        }
        return count > 0 || known > 0
    }

    /// Serves the first `count` of those that are known to be ready.
    private func serveReady(_ count: Int) {
        var left = count
        while left > 0, let channel = ready.removeFirst() {
            left -= 1
            guard let index = index(of: channel) else { continue }
            states[index].isQueued = false
            serve(channel, index)
        }
    }

    private func handleEvent(_ event: PollEvent) {
        let channel = ChannelID(
            index: UInt32(truncatingIfNeeded: event.number),
            generation: UInt32(truncatingIfNeeded: event.number >> 32))
        guard let index = index(of: channel) else { return }
        switch places[index].target {
        case .none: return
        case .descriptor(let handler): handler.descriptorReady()
        case .listener(let handler): acceptAll(channel, index, handler)
        case .connection(let handler): takeEdges(event.conditions, channel, index, handler)
        }
    }

    private func takeEdges(
        _ conditions: UInt32, _ channel: ChannelID, _ index: Int, _ handler: any ChannelHandler
    ) {
        if conditions & (PollEvent.readable | PollEvent.ending | PollEvent.broken) != 0 {
            states[index].isReadable = true
        }
        if conditions & (PollEvent.ending | PollEvent.broken) != 0 { states[index].isEnding = true }
        // TLS may have had to send an answer of its own before it could read on.
        if conditions & PollEvent.writable != 0 && states[index].isSecure { states[index].isReadable = true }
        if conditions & (PollEvent.writable | PollEvent.broken) != 0 && states[index].wantsWritable {
            states[index].wantsWritable = false
            handler.channelWritable()
            guard self.index(of: channel) != nil else { return }
        }
        let isAwaited = states[index].wantsReceive || states[index].wantsReadable
        if conditions & PollEvent.failed != 0 && !isAwaited {
            // No pending read would notice that the peer is gone, so report it here.
            let error = try? places[index].socket?.takeFailure()
            handler.channelEnded(error ?? .connectionReset)
            return
        }
        if states[index].isReadable && !states[index].isQueued { serve(channel, index) }
    }

    private func acceptAll(_ channel: ChannelID, _ place: Int, _ handler: any AcceptHandler) {
        guard let listener = places[place].socket else { return }
        var left = Self.acceptsPerEvent
        while left > 0 && index(of: channel) != nil {
            left -= 1
            switch listener.acceptNow() {
            case .accepted(let socket): handler.accepted(socket)
            case .none: return
            case .failed(let error):
                // A peer that gave up meanwhile takes nothing from the next.
                if error == .connectionAborted { continue }
                states[place].isPaused = true
                poller.change(states[place].descriptor, to: .paused, channel.number)
                handler.acceptFailed(error)
                return
            }
        }
    }

    // MARK: Receiving

    /// Does for a readable connection what it asked for.
    private func serve(_ channel: ChannelID, _ index: Int) {
        guard case .connection(let handler) = places[index].target else { return }
        if states[index].wantsReadable {
            states[index].wantsReadable = false
            handler.channelReadable()
            return
        }
        if states[index].wantsReceive { receiveNow(channel, index, handler) }
    }

    private func receiveNow(_ channel: ChannelID, _ index: Int, _ handler: any ChannelHandler) {
        let limit = states[index].sharedLimit
        let shared = limit > 0 ? memory.room() : nil
        let own = places[index].own
        let room = shared.map { min($0.buffer.byteCount - $0.position, limit) } ?? 0
        let answer: Int
        let isDrained: Bool
        if states[index].isSecure, let session = places[index].session {
            (answer, isDrained) = session.receive(own, shared, room)
        } else {
            answer = receive(states[index].descriptor, own, shared, room)
            // Less than asked for: there was no more, and what comes next is a new change.
            isDrained = answer < (own?.byteCount ?? 0) + room && !states[index].isEnding
        }
        if answer == -Int(EAGAIN) {
            states[index].isReadable = false
            return
        }
        states[index].wantsReceive = false
        places[index].own = nil
        if answer <= 0 {
            handler.channelEnded(answer == 0 ? nil : Errno(rawValue: Int32(-answer)))
            return
        }
        receivedByteCount += answer
        let ownByteCount = min(own?.byteCount ?? 0, answer)
        let sharedByteCount = answer - ownByteCount
        if isDrained { states[index].isReadable = false }
        var slice: BufferSlice?
        if sharedByteCount > 0, let shared {
            slice = BufferSlice(shared.buffer, shared.position..<(shared.position + sharedByteCount))
            memory.advance(by: sharedByteCount)
        }
        handler.channelReceived(ownByteCount: ownByteCount, shared: slice)
    }

    private func receive(
        _ descriptor: Int32, _ own: BufferSlice?, _ shared: (buffer: IOBuffer, position: Int)?, _ room: Int
    ) -> Int {
        guard let own else {
            guard let shared else { return 0 }
            let start = shared.buffer.base + shared.position
            return SystemCall.answer(.receive) { recv(descriptor, start, room, 0) }
        }
        let start = own.buffer.base + own.range.lowerBound
        guard let shared else {
            return SystemCall.answer(.receive) { recv(descriptor, start, own.byteCount, 0) }
        }
        return withUnsafeTemporaryAllocation(of: iovec.self, capacity: 2) { vectors in
            vectors.initializeElement(at: 0, to: iovec(iov_base: start, iov_len: own.byteCount))
            vectors.initializeElement(
                at: 1, to: iovec(iov_base: shared.buffer.base + shared.position, iov_len: room))
            return SystemCall.answer(.receive) { readv(descriptor, vectors.baseAddress, 2) }
        }
    }
}

private enum ChannelTarget {
    case none
    case connection(any ChannelHandler)
    case listener(any AcceptHandler)
    case descriptor(any ReadinessHandler)
}

/// What a channel holds.
private struct ChannelPlace {
    var socket: Socket?
    var target = ChannelTarget.none
    var own: BufferSlice?
    /// Decrypts what is received.
    var session: TLSSession?
}

/// How things stand with a channel. Apart from what it holds, so that a look at it counts no references.
private struct ChannelState {
    /// Begins shortly before its wrap, so that every run crosses it.
    var generation = UInt32.max - 1
    var descriptor: Int32 = -1
    var isReadable = false
    /// The channel has a TLS session.
    var isSecure = false
    /// The end has been seen coming: no change will tell of it again.
    var isEnding = false
    var wantsReceive = false
    var wantsReadable = false
    var wantsWritable = false
    /// A listener that the kernel has refused to accept for.
    var isPaused = false
    /// Stands in `ready`.
    var isQueued = false
    var sharedLimit = 0
}

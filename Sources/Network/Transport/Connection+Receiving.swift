internal import Base
public import SystemIO

extension Connection {
    /// How many bytes to read from the socket next, assuming that the next frame is as large as the last one.
    ///
    /// Reading many frames at once into a shared buffer saves system calls. But if the last frame arrives
    /// only in part, that part must be copied to a separate buffer for the whole frame. For large frames this
    /// copy costs more than it saves. So for them only the length prefix is read first, and the body then
    /// goes directly into a buffer of the right size.
    ///
    /// | size of the last frame | bytes to read |
    /// | --- | --- |
    /// | below 16 KiB | 64 KiB |
    /// | below 160 KiB (typical produce requests) | 256 KiB |
    /// | 160 KiB or more | 4 (the length prefix) |
    static func sharedByteCount(afterFrameOf byteCount: Int) -> Int {
        if byteCount < middlingByteCount { return packedByteCount }
        return byteCount < largeByteCount ? batchedByteCount : lengthByteCount
    }
    static let packedByteCount = 64 << 10
    private static let batchedByteCount = 256 << 10
    private static let middlingByteCount = 16 << 10
    private static let largeByteCount = 160 << 10
    /// The size of the length prefix of a frame.
    static let lengthByteCount = 4

    /// Whether the connection has stopped reading requests. It stops while it is throttled or shutting down,
    /// and while it has too many requests in flight or too many unsent responses.
    private var isHeldBack: Bool {
        isPaused || isDraining || responses.count >= settings.requestsInFlightPerConnection
            || readsOnlyWhatCanBeAnswered
                && (holdsMuch || outQueue.count >= Self.outPieceLimit)
    }

    /// Lowers the maximum frame size of this connection, for example until its client has authenticated. A
    /// longer frame is refused as soon as its length prefix arrives. The maximum never exceeds the
    /// listener's.
    public func limitFrames(byteCount: Int) {
        invariant(lane.isCurrent, "a connection is limited on another thread than its lane's")
        decoder.limitFrames(byteCount: min(byteCount, settings.maximumFrameByteCount))
    }

    private var isPaused: Bool { pauseTimer != nil }

    /// Stops reading for `milliseconds`, to throttle a client that has exceeded its quota. A partly received
    /// frame is read to its end, but handled only after the pause.
    public func pauseReading(milliseconds: Int64) {
        invariant(lane.isCurrent, "a connection is paused on another thread than its lane's")
        if phase == .closed || milliseconds <= 0 { return }
        let deadline = lane.moment(afterMilliseconds: milliseconds)
        if isPaused && pauseDeadline >= deadline { return }
        if let pauseTimer { lane.cancel(pauseTimer) }
        pauseDeadline = deadline
        pauseTimer = lane.schedule(at: deadline, self)
    }

    /// Asks the event loop to resume reading from this connection, unless a limit still prevents that.
    /// Reading does not resume within this call: the caller may be a request handler, which must not be
    /// called with the next request before it has returned.
    func noteResumable() {
        if isResumeNoted || isReceiving || isStarving || phase != .open || isHeldBack { return }
        isResumeNoted = true
        lane.noteResumable(self)
    }

    /// Continues to read. The lane calls this after `noteResumable`.
    func resume() {
        isResumeNoted = false
        if phase == .open && !isReceiving { advance() }
        if phase == .http { receiveHTTP() }
    }

    /// Called when memory for requests was freed while this connection was waiting for a receive buffer.
    /// Schedules another attempt to allocate the buffer.
    func memoryReturned() {
        isStarving = false
        if isResumeNoted || phase == .closed { return }
        isResumeNoted = true
        lane.noteResumable(self)
    }

    /// Dispatches the frames that were already received, then starts the next receive.
    private func advance() {
        while phase == .open && !isStarving && !isHeldBack {
            if let frame = takeWholePartial() {
                dispatch(frame)
            } else if partial != nil || !takeNextUnread() {
                break
            }
        }
        if phase == .open && !isReceiving { requestMore() }
    }

    private func takeWholePartial() -> BufferSlice? {
        guard let frame = partial, partialByteCount == frame.byteCount else { return nil }
        partial = nil
        partialByteCount = 0
        frameBegan = nil
        decoder.finishFrame()
        return frame
    }

    /// Decodes the next frame from the received bytes in `unread`. A complete frame goes to the handler. An
    /// incomplete frame is copied to a new buffer, into which its remaining bytes will be received.
    /// - Returns: false if no bytes are left, no memory is available, or the frame's length is invalid.
    private func takeNextUnread() -> Bool {
        guard let slice = unread else { return false }
        var position = slice.range.lowerBound
        let end = slice.range.upperBound
        switch decoder.next(slice.buffer, &position, end: end) {
        case .needsBytes:
            unread = nil
            return false
        case .badLength(let length):
            refuseLength(length)
            return false
        case .frame(let range):
            unread = position < end ? BufferSlice(slice.buffer, position..<end) : nil
            frameBegan = nil
            lastFrameByteCount = range.count
            dispatch(BufferSlice(slice.buffer, range))
            return true
        case .partial(let position, let byteCount):
            guard let own = lane.requestMemory.acquire(byteCount: byteCount) else {
                unread = position < end ? BufferSlice(slice.buffer, position..<end) : nil
                starve(byteCount)
                return false
            }
            if position < end {
                own.copy(BufferSlice(slice.buffer, position..<end), to: 0)
            }
            partial = BufferSlice(own, 0..<byteCount)
            partialByteCount = end - position
            unread = nil
            lastFrameByteCount = byteCount
            return true
        }
    }

    private func noteFrameBegun() {
        if frameBegan != nil { return }
        frameBegan = lane.now
        lane.sweep(by: deadline)
    }

    private func starve(_ byteCount: Int) {
        isStarving = true
        lane.noteStarving(self, byteCount)
    }

    private func refuseLength(_ length: Int32) {
        let isNegative = length < 0
        lane.counters.countRefusal(isNegative ? .badLength : .frameTooLarge)
        let hint =
            if isNegative {
                "the peer does not use the Kafka protocol"
            } else if decoder.maximumByteCount < settings.maximumFrameByteCount {
                "the client has not authenticated; check its security.protocol"
            } else {
                "raise socket.request.max.bytes, or let the client send smaller batches"
            }
        lane.refusals.write(
            .warn, "request refused because of its size", now: lane.now,
            [
                LogField("peer", peer), LogField("bytes", length),
                LogField("maximum", decoder.maximumByteCount), LogField("hint", hint),
            ])
        close(.badLength(length))
    }

    /// Starts reading more bytes from the socket. While reading is suspended, it reads only the rest of a
    /// partly received frame for which a buffer is already allocated.
    private func requestMore() {
        let isHeldBack = self.isHeldBack || isStarving || unread != nil
        var own: BufferSlice?
        if let frame = partial, partialByteCount < frame.byteCount {
            own = BufferSlice(
                frame.buffer, (frame.range.lowerBound + partialByteCount)..<frame.range.upperBound)
        }
        if isHeldBack && own == nil {
            // Stop the time-out for receiving the frame: this node has stopped reading, so the delay is not
            // the peer's fault.
            frameBegan = nil
            return
        }
        if decoder.isWithinFrame { noteFrameBegun() }
        let limit = Self.sharedByteCount(afterFrameOf: lastFrameByteCount)
        receive(into: own, sharedLimit: isHeldBack ? 0 : limit)
    }

    // MARK: Protocol detection and HTTP

    /// Detects the peer's protocol by peeking at the first four bytes. On a TLS listener this runs twice: on
    /// the raw bytes to recognize TLS, and after the handshake on the decrypted bytes.
    private func lookAtFirstBytes() {
        guard let (outcome, bytes) = session?.peekFour() ?? socket?.peekFour() else { return }
        switch outcome {
        case .wouldBlock: awaitReadable(isMoreNeeded: true)
        case .ended: close(.peerFinished)
        case .failed(let error): close(.failed(error))
        case .moved(let count):
            noteActivity()
            let kind = FirstBytes.classify(bytes, count: count)
            if let security, session == nil, kind != .tooFew {
                forgetFirstBytes()
                if kind == .tls { return beginHandshake(security) }
                return refusePlainText(isHTTP: kind == .http)
            }
            switch kind {
            case .frames: open()
            case .http: beginHTTP()
            case .tls: refuseTLS()
            // The first TLS record has fewer than four bytes, and a peek cannot see the next record. Assume
            // Kafka frames, because an HTTP client would not send so short a record.
            case .tooFew where session != nil: open()
            case .tooFew:
                // Wait for more: the kernel is to report the socket readable only once four bytes have
                // arrived or the peer has closed.
                if frameBegan == nil { _ = try? socket?.setReadableByteCount(Self.lengthByteCount) }
                noteFrameBegun()
                awaitReadable(isMoreNeeded: true)
            }
        }
    }

    func open() {
        forgetFirstBytes()
        phase = .open
        tellOpened()
        if phase == .open { advance() }
    }

    /// Cleans up after protocol detection, which may have waited for four bytes: makes the socket readable
    /// with a single byte again, and stops the time-out for that wait.
    private func forgetFirstBytes() {
        if frameBegan != nil && session == nil { _ = try? socket?.setReadableByteCount(1) }
        frameBegan = nil
    }

    private func refuseTLS() {
        lane.counters.countRefusal(.tlsNotConfigured)
        lane.refusals.write(
            .warn, "TLS is not configured here", now: lane.now,
            [
                LogField("peer", peer),
                LogField("hint", "let the client use security.protocol=PLAINTEXT at this listener"),
            ])
        close(.tlsNotConfigured)
    }

    private func beginHTTP() {
        forgetFirstBytes()
        if isAdoptedByHTTP {
            if let relay { relay.start() } else { close(.http) }
            return
        }
        lane.counters.countRefusal(.http)
        refuseHTTP()
    }

    /// Reads the head of an HTTP request, answers with an error, and closes the connection.
    func refuseHTTP() {
        phase = .http
        noteFrameBegun()
        receive(into: nil, sharedLimit: HTTPHead.byteLimit)
    }

    private func takeHTTP(_ slice: BufferSlice) {
        if closesWhenSent == nil, http.consumeBytes(slice) {
            closesWhenSent = .http
            enqueueRaw(security != nil && session == nil ? HTTPHead.tlsRequired : HTTPHead.notServed)
        }
        // Keep reading and discarding input, until the peer closes or the connection times out.
        if phase == .http { receiveHTTP() }
    }

    /// Starts the next receive on a connection that speaks HTTP.
    func receiveHTTP() {
        if phase == .http { receive(into: nil, sharedLimit: HTTPHead.byteLimit) }
    }

    /// Returns the socket to hand to the node's HTTP server. Without TLS this is the connection's own socket.
    /// With TLS it is one end of a new socket pair; an `HTTPRelay` forwards the decrypted traffic between the
    /// other end and the client.
    func socketForHTTP() -> Socket? {
        guard session != nil else { return socket }
        do {
            let pair = try Socket.pair(local: localAddress ?? peer, peer: peer, peerSubject: peerSubject)
            try pair.blocking.setNonBlocking()
            phase = .http
            relay = try HTTPRelay(self, pair.blocking)
            return pair.nonBlocking
        } catch {
            return nil
        }
    }

    /// Called when the node's HTTP server has finished with this TLS connection. The connection closes after
    /// its queued output has been sent.
    func endHTTP() {
        relay = nil
        if phase != .http { return }
        owner?.httpEnded(self)
        closesWhenSent = .http
        noteFrameBegun()
        flush()
        receiveHTTP()
    }
}

extension Connection: ChannelHandler {
    public func channelReceived(ownByteCount: Int, shared: BufferSlice?) {
        isReceiving = false
        noteActivity()
        lane.counters.bytesIn.add(ownByteCount + (shared?.byteCount ?? 0))
        if phase == .http {
            guard let shared else { return }
            if let relay { relay.forwardBytes(shared) } else { takeHTTP(shared) }
            return
        }
        partialByteCount += ownByteCount
        unread = shared
        advance()
    }

    public func channelStarved() {
        isReceiving = false
        starve(Self.packedByteCount)
    }

    public func channelEnded(_ error: Errno?) {
        isReceiving = false
        // With TLS 1.3, a server's rejection arrives only after the client has finished its handshake.
        if let failure = session?.failure { return close(.tlsFailed(failure)) }
        close(error.map { .failed($0) } ?? .peerFinished)
    }

    public func channelReadable() {
        switch phase {
        case .opening: lookAtFirstBytes()
        case .securing: continueHandshake()
        default: break
        }
    }

    public func channelWritable() {
        if phase == .connecting {
            finishConnecting()
        } else if phase == .securing {
            continueHandshake()
        } else {
            isBlocked = false
            blockedSince = nil
            flush()
        }
    }

    private func finishConnecting() {
        do {
            if let error = try socket?.takeFailure() {
                close(.failed(error))
            } else {
                noteActivity()
                if let security { beginHandshake(security) } else { open() }
            }
        } catch {
            close(.failed(error.errno))
        }
    }
}

extension Connection: TimerHandler {
    /// Ends the pause that `pauseReading` began.
    public func timerFired(_ tag: UInt64) {
        pauseTimer = nil
        noteResumable()
    }
}

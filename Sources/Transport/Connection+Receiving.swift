internal import Base
public import SystemIO

extension Connection {
    /// How many bytes the next receive may read into the shared buffer, given the size of the last frame.
    ///
    /// One receive reads many frames into a shared buffer. If the last of them is incomplete, its start is
    /// copied to a buffer of its own, which receives the rest. For small frames this occasional copy is
    /// cheaper than a system call per frame. For large frames it is not, so only the length is read ahead.
    ///
    /// | the last frame | bytes per receive |
    /// | --- | --- |
    /// | below 16 KiB | 64 KiB |
    /// | below 160 KiB, as typical produce requests | 256 KiB |
    /// | larger | 4, the length prefix |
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

    /// Whether reading of requests is suspended: by a pause, by draining, or by a limit on requests in flight
    /// or unsent responses.
    private var isHeldBack: Bool {
        isPaused || isDraining || responses.count >= settings.requestsInFlightPerConnection
            || readsOnlyWhatCanBeAnswered
                && (holdsMuch || outQueue.count >= Self.outPieceLimit)
    }

    /// Sets the maximum frame size of this connection, for clients that have not authenticated. Longer frames
    /// are refused by their length prefix, before they are received. The listener's limit still applies.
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

    /// Schedules the connection to resume reading, unless a limit still applies. The lane resumes it later,
    /// so that a handler that completes a response is not re-entered with the next request.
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

    /// Called when request memory was freed: schedules another attempt to get a buffer.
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

    /// Decodes the next frame from `unread`: dispatches it if it is complete, else gives it its own buffer.
    /// - Returns: false if decoding cannot continue: no bytes are left, no memory, or an invalid length.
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
            guard let own = lane.requestMemory.take(byteCount: byteCount) else {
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
            .warn, "request refused by its length", now: lane.now,
            [
                LogField("peer", peer), LogField("bytes", length),
                LogField("maximum", decoder.maximumByteCount), LogField("hint", hint),
            ])
        close(.badLength(length))
    }

    /// Starts the next receive, unless reading is suspended. The rest of a frame that already has its buffer
    /// is received even then.
    private func requestMore() {
        let isHeldBack = self.isHeldBack || isStarving || unread != nil
        var own: BufferSlice?
        if let frame = partial, partialByteCount < frame.byteCount {
            own = BufferSlice(
                frame.buffer, (frame.range.lowerBound + partialByteCount)..<frame.range.upperBound)
        }
        if isHeldBack && own == nil {
            // Stop the frame time-out: the delay is caused by this side, not by the peer.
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
            // A peek sees only one TLS record. Assume frames: only a length prefix is sent in such pieces.
            case .tooFew where session != nil: open()
            case .tooFew:
                // Ask the kernel to report the socket readable only with four bytes or at the end of input.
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

    /// Ends protocol detection: resets the socket's receive low-water mark and stops the frame time-out.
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
        phase = .http
        noteFrameBegun()
        receive(into: nil, sharedLimit: HTTPHead.byteLimit)
    }

    private func takeHTTP(_ slice: BufferSlice) {
        if closesWhenSent == nil, http.take(slice) {
            closesWhenSent = .http
            enqueueRaw(HTTPHead.answer)
        }
        // Discard all input after the HTTP head, until the peer closes or the frame time-out ends.
        if phase == .http { receiveHTTP() }
    }

    /// Starts the next receive on a connection that speaks HTTP.
    func receiveHTTP() {
        if phase == .http { receive(into: nil, sharedLimit: HTTPHead.byteLimit) }
    }

    /// Returns the socket to hand to the HTTP interface. For plain text this is the connection's own socket.
    /// With TLS it is one end of a socket pair, and an `HTTPRelay` forwards between the pair and the peer.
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

    /// Called when the HTTP interface has closed its end of the relay. The connection closes once the peer
    /// has read all queued bytes.
    func endHTTP() {
        relay = nil
        if phase != .http { return }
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
            if let relay { relay.take(shared) } else { takeHTTP(shared) }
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

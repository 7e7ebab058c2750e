internal import Base
internal import SystemIO

/// The steps before a connection carries frames: the TLS handshake, and the detection of its protocol.
extension Connection {
    /// Asks for the next step of the TLS handshake, once the socket is ready.
    func continueHandshake() {
        if session?.isServer == true { lane.handshakes.append(self) } else { runHandshakeStep() }
    }

    func runHandshakeStep() {
        guard phase == .securing, let session else { return }
        switch session.proceed() {
        case .needsReadable: awaitReadable(isMoreNeeded: true)
        case .needsWritable: awaitWritable()
        case .failed(let failure): refuseHandshake(failure)
        case .done:
            noteActivity()
            timeOuts.endFrame()
            noteSecured(session)
            // The handshake is done. The server side must still detect whether the client sends Kafka frames
            // or HTTP. The client side can send at once.
            if session.isServer {
                phase = .opening
                awaitReadable(isMoreNeeded: false)
            } else {
                open()
            }
        }
    }

    /// Closes the connection after a failed TLS handshake. The server side logs a warning.
    func refuseHandshake(_ failure: TLSFailure) {
        lane.counters.countRefusal(.tlsFailed)
        if session?.isServer ?? true {
            lane.refusals.write(
                .warn, "TLS handshake failed", now: lane.now,
                [LogField("peer", peer), LogField("reason", failure.reason)])
        }
        close(.tlsFailed(failure))
    }

    /// Logs a warning and closes the connection of a plain-text client on a TLS listener.
    func refusePlainText(isHTTP: Bool) {
        let hint =
            isHTTP
            ? "use https:// for this listener"
            : "let the client use security.protocol=SSL or SASL_SSL at this listener"
        noteRefusal(.tlsFailed, "TLS is required here", [LogField("hint", hint)])
        if isHTTP { refuseHTTP() } else { close(.tlsRequired) }
    }

    // MARK: Protocol detection and HTTP

    /// Detects the peer's protocol by peeking at the first four bytes. On a TLS listener this runs twice: on
    /// the raw bytes to recognize TLS, and after the handshake on the decrypted bytes.
    func lookAtFirstBytes() {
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
                if !timeOuts.awaitsFrame { _ = try? socket?.setReadableByteCount(Self.lengthByteCount) }
                noteFrameBegun()
                awaitReadable(isMoreNeeded: true)
            }
        }
    }

    func open() {
        forgetFirstBytes()
        phase = .open
        owner?.connectionOpened(self)
        if phase == .open { advance() }
    }

    /// Cleans up after protocol detection, which may have waited for four bytes: makes the socket readable
    /// with a single byte again, and stops the time-out for that wait.
    private func forgetFirstBytes() {
        if timeOuts.awaitsFrame && session == nil { _ = try? socket?.setReadableByteCount(1) }
        timeOuts.endFrame()
    }

    private func refuseTLS() {
        let hint = "let the client use security.protocol=PLAINTEXT at this listener"
        noteRefusal(.tlsNotConfigured, "TLS is not configured here", [LogField("hint", hint)])
        close(.tlsNotConfigured)
    }

    private func beginHTTP() {
        forgetFirstBytes()
        if owner?.adoptHTTP(self) == true {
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

    func takeHTTP(_ slice: BufferSlice) {
        if !closesWhenSent, http.consumeBytes(slice) {
            closesWhenSent = true
            let response = security != nil && session == nil ? HTTPHead.tlsRequired : HTTPHead.notServed
            enqueueRaw(BufferSlice(IOBuffer(copying: response)))
        }
        // Keep reading and discarding input, until the peer closes or the connection times out.
        receiveHTTP()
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
        closesWhenSent = true
        noteFrameBegun()
        flush()
        receiveHTTP()
    }
}

extension TLSFailure {
    static let tooSlow = TLSFailure(reason: "the handshake was not finished in time", isLasting: false)
}

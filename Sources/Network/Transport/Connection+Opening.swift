internal import Base
internal import SystemIO

/// The TLS handshake, which runs before the connection carries frames.
extension Connection {
    /// Starts the TLS handshake. The whole handshake must finish within the frame time-out.
    func beginHandshake(_ security: ConnectionSecurity) {
        phase = .securing
        frameBegan = lane.now
        lane.sweep(by: deadline)
        if makeSession(security) != nil { continueHandshake() }
    }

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
            frameBegan = nil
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
        lane.counters.countRefusal(.tlsFailed)
        lane.refusals.write(
            .warn, "TLS is required here", now: lane.now,
            [
                LogField("peer", peer),
                LogField(
                    "hint",
                    isHTTP
                        ? "use https:// for this listener"
                        : "let the client use security.protocol=SSL or SASL_SSL at this listener"),
            ])
        if isHTTP { refuseHTTP() } else { close(.tlsRequired) }
    }
}

extension TLSFailure {
    static let tooSlow = TLSFailure(reason: "the handshake was not finished in time", isLasting: false)
}

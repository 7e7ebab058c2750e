internal import Transport

/// The pause between two attempts. A plain timer never fires after the client is closed, so its caller would
/// wait forever.
private final class RetryPause: ClientMember {
    var end: (() -> Void)?

    func clientClosed() { end.take()?() }
}

extension ClientCore {
    /// Calls `attempt` after a pause, or `closed` as soon as the client is closed.
    func retry(afterMilliseconds delay: Int64, _ attempt: @escaping () -> Void, closed: @escaping () -> Void)
    {
        let pause = RetryPause()
        pause.end = closed
        join(pause)
        lane.schedule(afterMilliseconds: delay) { [self] in
            leave(pause)
            if pause.end.take() != nil { attempt() }
        }
    }
}

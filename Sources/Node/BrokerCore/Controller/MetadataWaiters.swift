internal import RecordFormat
internal import Transport

/// Calls closures when this node has the metadata up to an offset. On the first lane.
final class MetadataWaiters {
    private struct Waiter {
        let number: Int
        let offset: Offset
        let lane: Lane
        let timer: TimerID
        let done: () -> Void
    }

    private var waiters: [Waiter] = []
    private var lastNumber = 0
    private var offset = Offset.zero

    /// Calls `done` once: when the offset is reached, or after `milliseconds`.
    func wait(for offset: Offset, atMost milliseconds: Int64, _ lane: Lane, _ done: @escaping () -> Void) {
        if offset <= self.offset { return done() }
        lastNumber += 1
        let number = lastNumber
        let timer = lane.schedule(afterMilliseconds: milliseconds) { [weak self] in
            self?.finish { $0.number == number }
        }
        waiters.append(Waiter(number: number, offset: offset, lane: lane, timer: timer, done: done))
    }

    func metadataMoved(to offset: Offset) {
        self.offset = offset
        if !waiters.isEmpty { finish { $0.offset <= offset } }
    }

    /// Calls all closures: no more metadata will arrive.
    func end() { finish { _ in true } }

    private func finish(_ isReady: (Waiter) -> Bool) {
        let ready = waiters.filter(isReady)
        waiters.removeAll(where: isReady)
        for one in ready {
            one.lane.cancel(one.timer)
            one.done()
        }
    }
}

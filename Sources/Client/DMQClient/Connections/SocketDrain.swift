internal import Transport

/// Waits until the sockets have accepted all queued requests, at most for the time-out of a request. On the
/// client's lane.
final class SocketDrain: ClientMember {
    private let core: ClientCore
    private let deadline: UInt64
    private var completion: (() -> Void)?

    init(_ core: ClientCore, _ completion: @escaping () -> Void) {
        self.core = core
        self.completion = completion
        deadline = core.lane.moment(afterMilliseconds: core.configuration.requestMilliseconds)
    }

    func begin() {
        core.join(self)
        checkSockets()
    }

    func clientClosed() { complete() }

    private func checkSockets() {
        guard core.hasUnsentBytes, core.lane.now < deadline else { return complete() }
        core.lane.schedule(afterMilliseconds: 1) { self.checkSockets() }
    }

    private func complete() {
        core.leave(self)
        completion?()
        completion = nil
    }
}

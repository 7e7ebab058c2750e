internal import NodeLinks
internal import Transport

/// The requests of one lane to nodes that it is cut off from, see `Isolation`. As with TCP on a network that
/// drops packets, each waits until the cut ends or its time is up. That also bounds their number.
final class HeldRequests {
    /// A request and where it is to go.
    struct Request {
        let exchange: Exchange
        let node: Int32
        let address: NodeAddress
        let use: PeerLinks.Use
    }

    private let lane: Lane
    private var held: [(request: Request, timer: TimerID)] = []

    init(_ lane: Lane) { self.lane = lane }

    func add(_ request: Request) {
        let exchange = request.exchange
        let timer = lane.schedule(afterMilliseconds: exchange.milliseconds) { [weak self] in
            self?.held.removeAll { $0.request.exchange === exchange }
            exchange.fail(
                .timedOut(
                    node: "\(request.node)", api: exchange.api,
                    milliseconds: exchange.milliseconds))
        }
        held.append((request: request, timer: timer))
    }

    /// Removes and returns requests, oldest first. The caller sends or fails them.
    func remove(where isChosen: (Request) -> Bool) -> [Request] {
        let chosen = held.filter { isChosen($0.request) }
        held.removeAll { isChosen($0.request) }
        for entry in chosen { lane.cancel(entry.timer) }
        return chosen.map { $0.request }
    }
}

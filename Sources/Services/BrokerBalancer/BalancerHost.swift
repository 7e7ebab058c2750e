internal import Balancing
internal import BrokerCore
internal import ClusterMetadata
internal import KafkaProtocol

/// What the balancers of a node have done since its start.
struct BalancerCounts: Sendable {
    var begun: [MoveReason: Int] = [:]
    var revertedCount = 0
}

/// The balancer's part of a node's controller.
final class BalancerHost: ControllerPart {
    private unowned let host: ControllerHost
    let loads: LoadReporter
    /// Nil unless this node is the active controller, and Kafka runs no node.
    private(set) var balancer: Balancer?
    var counts = BalancerCounts()

    init(_ host: ControllerHost) {
        self.host = host
        loads = LoadReporter(host.core, host)
    }

    func beginLeading() { if balancer == nil { balancer = Balancer(host) } }

    func endLeading() { balancer.take()?.end() }

    func controllerFound() { loads.controllerFound() }

    func metadataChanged(_ delta: MetadataDelta) { balancer?.metadataChanged(delta) }

    func stop() { loads.end() }
}

extension ControllerHost {
    var balancing: BalancerHost? { parts.lazy.compactMap { $0 as? BalancerHost }.first }
    var balancer: Balancer? { balancing?.balancer }

    /// Takes a broker's report, if this node is the active controller.
    func answer(_ report: ReportLoadRequest) -> ReportLoadResponse {
        balancer?.answer(report) ?? ReportLoadResponse(errorCode: .notController)
    }

    /// Whether this node's balancer waits for the end of moves between lanes or directories, or of a blocker
    /// such as a full disk.
    var awaitsChange: Bool {
        balancer?.reports.insideMoves.isEmpty == false || balancer?.outlook?.blockers.isEmpty == false
    }
}

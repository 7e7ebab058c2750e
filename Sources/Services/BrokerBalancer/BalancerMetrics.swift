internal import Balancing
internal import BrokerCore
internal import KafkaProtocol

/// The balancer. Its gauges have samples on the active controller's node only.
struct BalancerMetrics: ServiceMetrics {
    /// Without its moves.
    let balancer: BalanceResponse?
    let counts: BalancerCounts

    /// Nil if the node is stopping. Not from a lane.
    static func read(of node: BrokerLanes) -> BalancerMetrics? {
        BlockingCall.wait { done in
            node.first.controller.perform { host in
                done(
                    host?.balancing.map {
                        BalancerMetrics(balancer: $0.balancer?.status(moveLimit: 0), counts: $0.counts)
                    })
            }
        }
    }

    func write(to writer: inout some MetricWriter) {
        func gauge(_ name: StaticString, _ meaning: StaticString, _ value: (BalanceResponse) -> Int?) {
            writer.write(name, .gauge, meaning, [balancer].compactMap { $0 }, { _ in [] }, value)
        }
        writer.write(
            "dmq_balancer_state", .gauge, "1 for the state that the balancer is in", BalancerState.allCases,
            { [("state", $0.rawValue)] }, { state in balancer.map { $0.state == state.rawValue ? 1 : 0 } })
        gauge("dmq_balancer_running_moves", "moves that have begun and not ended") { Int($0.runningCount) }
        gauge("dmq_balancer_waiting_moves", "planned moves that have not begun") {
            Int($0.moveCount - $0.runningCount)
        }
        gauge("dmq_balancer_remaining_bytes", "bytes that running and planned moves have to copy") {
            Int($0.remainingBytes)
        }
        gauge("dmq_balancer_throttle_bytes_per_second", "the limit for copies to one broker, if there is one")
        {
            $0.throttleBytesPerSecond < 0 ? nil : Int($0.throttleBytesPerSecond)
        }
        writer.write(
            "dmq_balancer_blockers", .gauge, "things that hold moves up", BlockerText.Cause.allCases,
            { [("cause", $0.rawValue)] }, { cause in balancer?.blockers.count { $0.cause == cause.rawValue } }
        )
        writer.write(
            "dmq_balancer_moves_total", .counter, "moves that this node's balancer has begun",
            MoveReason.allCases,
            { [("reason", $0.rawValue)] }, { counts.begun[$0] ?? 0 })
        writer.write(
            "dmq_balancer_reverted_copies_total", .counter, "copies that were given up or cancelled",
            counts.revertedCount)
    }
}

internal import Base
internal import BrokerCore
public import KafkaProtocol
internal import SystemIO

extension BrokerNode {
    /// Asks the active controller about the cluster's keys, with the node's own authority. Not from a lane.
    public func coordinate(_ request: CoordinateRequest) -> CoordinateResponse {
        BlockingCall.wait { done in
            let isSent = lanes.first.perform { first in first.hooks.coordinate(request, done) }
            if !isSent { done(CoordinateResponse(errorCode: .brokerNotAvailable)) }
        }
    }
}

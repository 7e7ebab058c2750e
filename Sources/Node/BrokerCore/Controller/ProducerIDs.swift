internal import Base
internal import KafkaProtocol
internal import RaftController
package import RecordFormat

/// Assigns producer IDs on one lane, from blocks that it requests from the controller.
package final class ProducerIDs: @unchecked Sendable {
    // @unchecked: touched on its lane only.

    private let core: LaneCore
    private let controller: ControllerAccess
    private var free: Range<Int64> = 0..<0
    /// Requests that wait for the next block; bounded by the requests in flight.
    private var waiting: [(ProducerID?) -> Void] = []
    private var isRequested = false

    init(_ core: LaneCore, _ controller: ControllerAccess) {
        self.core = core
        self.controller = controller
    }

    /// Takes a producer ID that was never assigned before.
    ///
    /// - Parameter done: called once, on this lane; with nil if the controller assigns none at the moment.
    package func allocateID(_ done: @escaping (ProducerID?) -> Void) {
        if let first = free.first {
            free = (first + 1)..<free.upperBound
            return done(ProducerID(first))
        }
        waiting.append(done)
        if isRequested { return }
        isRequested = true
        let command = AllocateProducerIDs(
            brokerID: core.nodeID, brokerEpoch: core.brokerEpoch)
        controller.send(command, on: core.lane) { [self] result in refill(result) }
    }

    private func refill(_ result: Result<AllocateProducerIDs.Block, CommandRefusal>) {
        isRequested = false
        let served = waiting
        waiting = []
        switch result {
        case .success(let block):
            free = block.first.rawValue..<(block.first.rawValue + Int64(block.count))
            for done in served { allocateID(done) }
        case .failure(let refusal):
            core.logger.log(
                .warn, "no producer IDs assigned",
                [LogField("error", refusal.code), LogField("reason", refusal.message)])
            for done in served { done(nil) }
        }
    }
}

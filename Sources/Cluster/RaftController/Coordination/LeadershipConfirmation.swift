internal import ClusterMetadata
internal import KafkaProtocol

/// The commands that wait for proof that this node is still the quorum's leader. A leader that is cut off
/// from the network may have been replaced without knowing it. To find out, it appends a no-op record, which
/// only the current leader can commit. Commands that arrive while that record is uncommitted all wait for one
/// further no-op record.
struct LeadershipConfirmation {
    fileprivate(set) var waiting: [(CommandRefusal?) -> Void] = []
    fileprivate(set) var isUnderWay = false

    /// Appends the no-op record whose commit proves the leadership.
    fileprivate struct Question: ControllerCommand {
        func decide(
            _ image: MetadataImage, _ context: inout DecisionContext
        ) throws(CommandRefusal) -> Decision<Void> {
            Decision((), records: [.noOperation(NoOpRecord())])
        }
    }
}

extension Controller {
    /// Completes a command that writes no records, once all earlier records are committed. A linearizable
    /// command also waits for a confirmation of the leadership.
    func settle(
        _ command: some ControllerCommand, _ finish: @escaping (CommandRefusal?) -> Void
    ) {
        // The only voter needs no confirmation, because no other node can become leader.
        command.isLinearizable && !quorum.isOnlyVoter ? confirmLeadership(finish) : wait(finish)
    }

    /// Calls `completion` once the quorum has confirmed that this node was still the leader at the time of
    /// this call. `image` then contains all records that were committed before the call.
    func confirmLeadership(_ completion: @escaping (CommandRefusal?) -> Void) {
        guard confirmation.waiting.count < configuration.maximumPendingCount else {
            return completion(
                CommandRefusal(
                    .throttlingQuotaExceeded,
                    "\(confirmation.waiting.count) reads wait for the quorum; try again later"))
        }
        confirmation.waiting.append(completion)
        if !confirmation.isUnderWay { askQuorum() }
    }

    private func askQuorum() {
        let asking = confirmation.waiting
        confirmation.waiting = []
        confirmation.isUnderWay = true
        submit(LeadershipConfirmation.Question()) { [weak self] result in
            self?.confirmation.isUnderWay = false
            if self?.confirmation.waiting.isEmpty == false { self?.askQuorum() }
            var refusal: CommandRefusal?
            if case .failure(let reason) = result { refusal = reason }
            for completion in asking { completion(refusal) }
        }
    }
}

import Base
import RaftConsensus

/// A node has two connections to each other one, as requests for records wait at the leader.
struct SimulatedConnection: Hashable {
    let sender: Int32
    let receiver: Int32
    let isOfLog: Bool
}

extension RaftMessage {
    /// The connection of a request; nil for answers.
    var connection: SimulatedConnection? {
        switch body {
        case .fetch, .fetchSnapshot:
            SimulatedConnection(sender: sender, receiver: receiver, isOfLog: true)
        case .vote, .beginQuorumEpoch, .endQuorumEpoch:
            SimulatedConnection(sender: sender, receiver: receiver, isOfLog: false)
        case .fetchAnswer, .fetchSnapshotAnswer, .voteAnswer, .beginQuorumEpochAnswer, .endQuorumEpochAnswer:
            nil
        }
    }
}

/// Connections: lost when a process ends, and refused while there is none.
extension RaftSimulation {
    /// Until a lost or refused connection is noticed.
    private static let noticeTime = 2 * millisecond

    func noteRequest(_ message: RaftMessage) {
        if let connection = message.connection { unanswered[connection] = message }
    }

    func noteAnswer(_ message: RaftMessage) {
        for isOfLog in [true, false] {
            let connection = SimulatedConnection(
                sender: message.receiver, receiver: message.sender, isOfLog: isOfLog)
            if unanswered[connection]?.request == message.request { unanswered[connection] = nil }
        }
    }

    /// Whether a request meets no process, or one that it cannot reach. Its sender is told so.
    func isRefused(_ message: RaftMessage) -> Bool {
        guard message.connection != nil,
            replica(message.receiver)?.isKilled == true
                || refused.contains([message.sender, message.receiver])
        else { return false }
        fail(message, isRefused: true)
        return true
    }

    /// Ends all connections to a node.
    func disconnect(_ replica: SimulatedReplica) {
        // In an order that does not depend on the hash values of this process.
        let lost = unanswered.values.filter { $0.receiver == replica.id }
            .sorted { ($0.sender, $0.request.rawValue) < ($1.sender, $1.request.rawValue) }
        for message in lost { fail(message, isRefused: false) }
        unanswered = unanswered.filter { $0.key.receiver != replica.id }
    }

    private func fail(_ message: RaftMessage, isRefused: Bool) {
        guard let sender = replica(message.sender) else { return }
        events.add(
            .requestFailed(message, life: sender.life, isRefused: isRefused),
            at: now + distance + draw(Self.noticeTime))
    }
}

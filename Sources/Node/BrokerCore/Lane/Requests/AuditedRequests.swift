internal import Base
package import Coordinators
package import KafkaProtocol
package import RecordFormat
package import Security
internal import SystemIO
internal import Transport

/// Audit lines for APIs that administrators share with consumers, coordinators or other nodes. Only the use
/// by an administrator is a change for the audit log.
extension RequestContext {
    /// Whether another node sends the request on its own behalf. Any client can choose a node's client ID.
    package var isFromNode: Bool { caller.nodeID != nil && allowsOnCluster(.clusterAction, isNoted: false) }

    /// The details for a change of a group with this outcome; nil if nothing has changed.
    ///
    /// The REST interface passes a request on to the group's coordinator under the principal of its node, so
    /// only this node can write a line with the user.
    private func groupDetails(_ code: ErrorCode) -> [LogField]? {
        if code == .none { return [] }
        let isPassedOn = code == .notCoordinator && connection.isWithinProcess
        return isPassedOn ? [LogField("passedTo", "coordinator")] : nil
    }

    package func noteDeletion(ofGroup id: String, _ code: ErrorCode) {
        if let details = groupDetails(code) { noteChange(.delete, .group, id, details) }
    }

    /// The offsets of a share group are set or deleted.
    package func noteOffsets(
        of group: String, in topics: [String], _ operation: AccessOperation, _ code: ErrorCode
    ) {
        guard let details = groupDetails(code) else { return }
        noteChange(operation, .group, group, [LogField("offsetsOf", topics.joined(separator: ","))] + details)
    }

    /// Tools reset offsets with a commit from outside the group. Consumers that assign partitions themselves
    /// send the same request every few seconds, so repetitions are counted as those of denials are.
    package func noteCommit(_ request: OffsetCommitRequest, _ response: OffsetCommitResponse) {
        guard isAudited, request.generationIDOrMemberEpoch < 0 else { return }
        let codes = response.topics.lazy.flatMap(\.partitions).map(\.errorCode)
        guard let details = codes.compactMap({ self.groupDetails($0) }).first else { return }
        let fields = [LogField("offsetsOf", request.topics.map(\.name).joined(separator: ","))] + details
        if connection.isWithinProcess { return noteChange(.read, .group, request.groupID, fields) }
        broker.audit.noteRepeatedChange(
            access(.read, .group, request.groupID), port: connection.peer.port, request: header.name,
            now: core.lane.now, fields)
    }

    /// Members leave with their member ID; tools remove static members by the instance ID alone.
    package func noteRemovals(_ request: LeaveGroupRequest, _ response: LeaveGroupResponse) {
        for (asked, result) in zip(request.members, response.members)
        where asked.memberID.isEmpty && result.errorCode == .none {
            noteChange(
                .read, .group, request.groupID, [LogField("removedMember", asked.groupInstanceID ?? "")])
        }
    }

    /// A marker that no coordinator has sent ends a hanging transaction.
    package func noteMarker(_ end: TransactionEnd, in partition: TopicPartition) {
        guard isAudited, !isFromNode else { return }
        noteClusterChange(
            .alter,
            [
                LogField(end.isCommit ? "committedProducer" : "abortedProducer", end.producer.id),
                LogField("partition", partition),
            ])
    }

    package func noteRegistration(ofBroker id: Int32) {
        if !isFromNode { noteClusterChange(.clusterAction, [LogField("registeredBroker", id)]) }
    }

    /// Keys are shared settings. Sessions and leases are the ordinary traffic of their users, and values may
    /// be secret.
    package func noteCoordination(_ request: CoordinateRequest, _ response: CoordinateResponse) {
        guard response.errorCode == .none, !(request.isForwarded && isFromNode) else { return }
        switch CoordinateOperation(rawValue: request.operation) {
        case .putKey: noteClusterChange(.alter, [LogField("setKey", request.name)])
        case .deleteKey: noteClusterChange(.alter, [LogField("deletedKey", request.name)])
        default: break
        }
    }
}

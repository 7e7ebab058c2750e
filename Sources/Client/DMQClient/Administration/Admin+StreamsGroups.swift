internal import KafkaProtocol

extension GroupListing {
    /// Whether the coordinator assigns tasks of Kafka Streams to its members (KIP-1071).
    public var isStreamsGroup: Bool { protocolType == streamsGroupType }
}

extension GroupDescription {
    /// The tasks of a member of a streams group. `1_3` is partition 3 of subtopology 1.
    public struct Tasks: Hashable, Sendable {
        /// The instance of the application in which the member is a thread.
        public let processID: String
        /// The tasks that it runs.
        public let active: [String]
        /// The tasks of whose state it keeps a copy, including warm-up tasks.
        public let standby: [String]
    }

    /// Whether the coordinator assigns tasks of Kafka Streams to its members (KIP-1071).
    public var isStreamsGroup: Bool { protocolType == streamsGroupType }
}

extension Admin {
    /// Nil if there is no such streams group.
    func describeStreamsGroup(_ id: String, _ node: Int32) async throws(ClientError) -> GroupDescription? {
        let found: StreamsGroupDescribeResponse.DescribedGroup? = try await askCoordinator(
            of: id, StreamsGroupDescribeRequest(groupIDs: [id]),
            code: { Self.failure(ofDescription: $0.groups.first?.errorCode) },
            { response, _ in response.groups.first })
        guard let group = found, group.errorCode == .none else { return nil }
        let inputs = try await ask(
            TaskInputs.request(for: group), to: .coordinator(of: .group(id), asking: preferredBroker)
        ) { response, _ in
            TaskInputs(group, response)
        }
        let members = group.members.map { member in
            GroupDescription.Member(
                id: member.memberID, instanceID: member.instanceID, clientID: member.clientID,
                host: member.clientHost, partitions: inputs.partitions(of: member.assignment),
                epoch: member.memberEpoch, target: inputs.partitions(of: member.targetAssignment),
                tasks: GroupDescription.Tasks(
                    processID: member.processID, active: member.assignment.activeTaskNames,
                    standby: member.assignment.standbyTaskNames))
        }
        return GroupDescription(
            id: id, state: group.groupState, protocolType: streamsGroupType, assignor: "", members: members,
            coordinator: node,
            epochs: GroupDescription.Epochs(group: group.groupEpoch, assignment: group.assignmentEpoch),
            problem: group.problem)
    }
}

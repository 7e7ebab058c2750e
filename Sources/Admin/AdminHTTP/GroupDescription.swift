internal import KafkaProtocol
internal import RecordFormat

/// A group with its members, as its coordinator describes it. Topics that the caller may not describe are
/// left out.
struct GroupDescription {
    struct Member {
        let id: String
        let instanceID: String?
        let clientID: String
        let host: String
        /// The partitions that it reads; empty if the members do not use the consumer protocol.
        var partitions: [TopicPartition]
        /// The partitions that it will read once the others have released them (KIP-848); nil in classic
        /// groups.
        var target: [TopicPartition]?
        /// Nil unless the group is a streams group.
        var tasks: (processID: String, assignment: StreamsGroupDescribeResponse.Assignment)?
    }

    /// The type and the protocol type of share groups.
    static let shareType = "share"

    let type: String
    let protocolType: String
    let state: String
    /// Grows with each change of members or topics (KIP-848); nil in classic groups.
    let epoch: Int32?
    private(set) var members: [Member]
    /// Why a streams group is not ready.
    private(set) var problem: String?

    /// Whether members still release partitions to each other.
    var isReconciling: Bool {
        members.contains { member in member.target.map { Set($0) != Set(member.partitions) } ?? false }
    }

    /// Asks the coordinator of a group.
    /// - Throws: `groupIDNotFound` if the group does not exist.
    init(_ id: String, _ call: Call) throws(RequestRefusal) {
        if let found = try Self.consumerGroup(id, call) {
            self = found
        } else if let found = try Self.classicGroup(id, call) {
            self = found
        } else if let found = try Self.shareGroup(id, call) {
            self = found
        } else if let found = try Self.streamsGroup(id, call) {
            self = found
        } else {
            throw RequestRefusal(.groupIDNotFound, "no broker keeps such a group", subject: "group \(id)")
        }
    }

    init(type: String, protocolType: String, state: String, epoch: Int32?, members: [Member]) {
        self.type = type
        self.protocolType = protocolType
        self.state = state
        self.epoch = epoch
        self.members = members
    }

    /// Before the first group comes no node coordinates any.
    private static func isAbsence(_ code: ErrorCode) -> Bool {
        code == .groupIDNotFound || code == .notCoordinator
    }

    private typealias Assignment = ConsumerGroupDescribeResponse.Assignment

    private static func partitions(_ assignment: Assignment) -> [TopicPartition] {
        assignment.topicPartitions.flatMap { topic in
            topic.partitions.map { TopicPartition(topic: topic.topicName, partition: $0) }
        }
    }

    /// Nil if there is no group of this kind.
    private static func consumerGroup(
        _ id: String, _ call: Call
    ) throws(RequestRefusal) -> GroupDescription? {
        var request = ConsumerGroupDescribeRequest(groupIDs: [id])
        request.unknownTaggedFields = [VisibleTopicsOnlyField.make()]
        let response = try call.askCoordinator(of: id, request, version: 0) { $0.groups.first?.errorCode }
        guard let found = response.groups.first, !isAbsence(found.errorCode) else { return nil }
        // From a coordinator of Kafka that has this protocol switched off.
        if found.errorCode == .unsupportedVersion { return nil }
        try RequestRefusal.check(found.errorCode, found.errorMessage, subject: "group \(id)")
        return try GroupDescription(
            type: "consumer", protocolType: "consumer", state: found.groupState, epoch: found.groupEpoch,
            members: found.members.map { member in
                Member(
                    id: member.memberID, instanceID: member.instanceID, clientID: member.clientID,
                    host: member.clientHost, partitions: partitions(member.assignment),
                    target: partitions(member.targetAssignment))
            }
        ).visible(to: call)
    }

    /// Nil if there is no share group with this ID.
    static func shareGroup(_ id: String, _ call: Call) throws(RequestRefusal) -> GroupDescription? {
        var request = ShareGroupDescribeRequest(groupIDs: [id])
        request.unknownTaggedFields = [VisibleTopicsOnlyField.make()]
        let response = try call.askCoordinator(of: id, request, version: 1) { $0.groups.first?.errorCode }
        guard let found = response.groups.first, !isAbsence(found.errorCode),
            found.errorCode != .unsupportedVersion
        else { return nil }
        try RequestRefusal.check(found.errorCode, found.errorMessage, subject: "group \(id)")
        let members = found.members.map { member in
            Member(
                id: member.memberID, instanceID: nil, clientID: member.clientID, host: member.clientHost,
                partitions: member.assignment.topicPartitions.flatMap { topic in
                    topic.partitions.map { TopicPartition(topic: topic.topicName, partition: $0) }
                })
        }
        return try GroupDescription(
            type: shareType, protocolType: shareType, state: found.groupState, epoch: found.groupEpoch,
            members: members
        ).visible(to: call)
    }

    /// Nil if there is no streams group with this ID.
    /// - Throws: unless the caller may describe all topics of the topology, as the coordinator demands.
    private static func streamsGroup(_ id: String, _ call: Call) throws(RequestRefusal) -> GroupDescription? {
        let request = StreamsGroupDescribeRequest(groupIDs: [id])
        let response = try call.askCoordinator(of: id, request, version: 0) { $0.groups.first?.errorCode }
        guard let found = response.groups.first, !isAbsence(found.errorCode),
            found.errorCode != .unsupportedVersion
        else { return nil }
        try RequestRefusal.check(found.errorCode, found.errorMessage, subject: "group \(id)")
        let metadata = try call.ask(TaskInputs.request(for: found), version: 9)
        if metadata.topics.contains(where: { $0.errorCode == .topicAuthorizationFailed }) {
            throw RequestRefusal(.topicAuthorizationFailed, nil, subject: "group \(id)")
        }
        let inputs = TaskInputs(found, metadata)
        var group = GroupDescription(
            type: streamsGroupType, protocolType: streamsGroupType, state: found.groupState,
            epoch: found.groupEpoch,
            members: found.members.map { member in
                Member(
                    id: member.memberID, instanceID: member.instanceID, clientID: member.clientID,
                    host: member.clientHost, partitions: inputs.partitions(of: member.assignment),
                    target: inputs.partitions(of: member.targetAssignment),
                    tasks: (member.processID, member.assignment))
            })
        group.problem = found.problem
        return group
    }

    /// Another broker answers with the rights of this node, and no broker filters a classic assignment.
    private func visible(to call: Call) throws(RequestRefusal) -> GroupDescription {
        let shown = try call.describable(
            topics: members.flatMap { $0.partitions + ($0.target ?? []) }.map(\.topic))
        var group = self
        for place in members.indices {
            group.members[place].partitions.removeAll { !shown.contains($0.topic) }
            group.members[place].target?.removeAll { !shown.contains($0.topic) }
        }
        return group
    }

    private static func classicGroup(
        _ id: String, _ call: Call
    ) throws(RequestRefusal) -> GroupDescription? {
        let response = try call.askCoordinator(
            of: id, DescribeGroupsRequest(groups: [id]), version: 6
        ) { $0.groups.first?.errorCode }
        // Before version 6, which Kafka 3.9 lacks, an unknown group is described as dead.
        guard let found = response.groups.first, !isAbsence(found.errorCode), found.groupState != "Dead"
        else { return nil }
        try RequestRefusal.check(found.errorCode, found.errorMessage, subject: "group \(id)")
        return try GroupDescription(
            type: "classic", protocolType: found.protocolType, state: found.groupState, epoch: nil,
            members: found.members.map { member in
                let assignment = try? ConsumerProtocolAssignment(
                    decodingVersioned: member.memberAssignment.span.bytes)
                return Member(
                    id: member.memberID, instanceID: member.groupInstanceID, clientID: member.clientID,
                    host: member.clientHost,
                    partitions: (assignment?.assignedPartitions ?? []).flatMap { topic in
                        topic.partitions.map { TopicPartition(topic: topic.topic, partition: $0) }
                    })
            }
        ).visible(to: call)
    }
}

extension Call {
    /// Asks this node, and all others if it does not coordinate the group.
    /// - Parameter code: finds the group's error in a response.
    /// - Returns: the response of the coordinator; this node's before the cluster's first group.
    func askCoordinator<Request: RequestMessage>(
        of id: String, _ request: Request, version: Int16, code: (Request.Response) -> ErrorCode?
    ) throws(RequestRefusal) -> Request.Response {
        let own = try ask(request, version: version)
        if code(own) != .notCoordinator { return own }
        let others = try askOthers(request, version: version)
        if let found = others.answers.map(\.response).first(where: { code($0) != .notCoordinator }) {
            return found
        }
        guard others.missing.isEmpty else {
            let names = others.missing.map { "\($0)" }.joined(separator: ", ")
            throw .unavailable(
                "The broker that keeps group \(id) does not answer.",
                hint: "Look after the brokers that are away (\(names)), then ask again.")
        }
        if try node().hasTopic(.consumerOffsets) {
            throw RequestRefusal(
                .coordinatorNotAvailable, "its coordinator is changing", subject: "group \(id)")
        }
        return own
    }
}

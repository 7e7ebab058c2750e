import KafkaProtocol
import RecordFormat

/// What the fake broker answers to requests about groups and transactions. It coordinates a group of one
/// member.
struct FakeGroupAnswers {
    /// The state of the group.
    struct Group {
        var memberID = ""
        var generation: Int32 = 0
        var nextMember = 1
        var topics: [String] = []
        var offsets: [TopicPartition: Offset] = [:]
        var epochs: [TopicPartition: LeaderEpoch] = [:]
        var isRebalancing = false
        /// Leaves, in order, with the version of the request.
        var left: [(memberID: String, version: Int16)] = []
    }

    private let base: FakeAnswers

    init(_ base: FakeAnswers) { self.base = base }

    private var version: Int16 { base.frame.header.apiVersion }

    /// Nil for other APIs.
    func answer(_ api: APIKey) throws -> [UInt8]? {
        switch api {
        case .findCoordinator:
            return try base.encoded(
                FindCoordinatorResponse(
                    errorCode: base.refusal ?? .none, nodeID: base.broker.nodeID, host: "127.0.0.1",
                    port: Int32(base.broker.port)))
        case .joinGroup: return try join(base.decoded(JoinGroupRequest.self))
        case .syncGroup: return try synchronize(base.decoded(SyncGroupRequest.self))
        case .heartbeat: return try beat(base.decoded(HeartbeatRequest.self))
        case .leaveGroup: return try leave(base.decoded(LeaveGroupRequest.self))
        case .offsetCommit: return try commit(base.decoded(OffsetCommitRequest.self))
        case .offsetFetch: return try fetch(base.decoded(OffsetFetchRequest.self))
        case .offsetDelete: return try delete(base.decoded(OffsetDeleteRequest.self))
        case .listGroups:
            return try base.encoded(
                ListGroupsResponse(groups: [
                    .init(groupID: "g", protocolType: "consumer", groupState: "Empty")
                ]))
        case .describeGroups:
            return try base.encoded(
                DescribeGroupsResponse(
                    groups: base.decoded(DescribeGroupsRequest.self).groups.map {
                        .init(groupID: $0, groupState: "Empty", protocolType: "consumer")
                    }))
        case .deleteGroups:
            return try base.encoded(
                DeleteGroupsResponse(results: [.init(groupID: "g", errorCode: base.refusal ?? .none)]))
        default: return try transactionAnswer(api)
        }
    }

    // MARK: Members

    private func join(_ request: JoinGroupRequest) throws -> [UInt8] {
        let response = base.broker.state.withLock { state -> JoinGroupResponse in
            if let refusal = base.refusal { return JoinGroupResponse(errorCode: refusal) }
            if request.memberID.isEmpty {
                let id = "member-\(state.group.nextMember)"
                state.group.nextMember += 1
                state.group.memberID = id
                // Since version 4 a member joins a second time with the ID that it gets (KIP-394).
                if version >= 4 { return JoinGroupResponse(errorCode: .memberIDRequired, memberID: id) }
            } else if request.memberID != state.group.memberID {
                return JoinGroupResponse(errorCode: .unknownMemberID)
            }
            state.group.generation += 1
            state.group.isRebalancing = false
            let id = state.group.memberID
            return JoinGroupResponse(
                generationID: state.group.generation, protocolType: "consumer", protocolName: "range",
                leader: id,
                memberID: id,
                members: [.init(memberID: id, metadata: request.protocols.first?.metadata ?? [])])
        }
        return try base.encoded(response)
    }

    /// An error for requests of anything but the current member.
    private func fault(_ memberID: String, _ generation: Int32) -> ErrorCode {
        if let refusal = base.refusal { return refusal }
        return base.broker.state.withLock { state in
            if memberID != state.group.memberID { return .unknownMemberID }
            return generation == state.group.generation ? .none : .illegalGeneration
        }
    }

    private func synchronize(_ request: SyncGroupRequest) throws -> [UInt8] {
        let own = request.assignments.first { $0.memberID == request.memberID }
        return try base.encoded(
            SyncGroupResponse(
                errorCode: fault(request.memberID, request.generationID), assignment: own?.assignment ?? []))
    }

    private func beat(_ request: HeartbeatRequest) throws -> [UInt8] {
        var code = fault(request.memberID, request.generationID)
        let isRebalancing = base.broker.state.withLock { $0.group.isRebalancing }
        if code == .none && isRebalancing { code = .rebalanceInProgress }
        return try base.encoded(HeartbeatResponse(errorCode: code))
    }

    private func leave(_ request: LeaveGroupRequest) throws -> [UInt8] {
        base.broker.state.withLock { state in
            let ids = version >= 3 ? request.members.map(\.memberID) : [request.memberID]
            state.group.left += ids.map { ($0, version) }
            state.group.memberID = ""
        }
        return try base.encoded(LeaveGroupResponse())
    }

    // MARK: Offsets

    private func commit(_ request: OffsetCommitRequest) throws -> [UInt8] {
        let isMember = !request.memberID.isEmpty
        let code = isMember ? fault(request.memberID, request.generationIDOrMemberEpoch) : .none
        base.broker.state.withLock { state in
            for topic in request.topics where code == .none {
                for partition in topic.partitions {
                    let place = TopicPartition(topic: topic.name, partition: partition.partitionIndex)
                    state.group.offsets[place] = partition.committedOffset
                    state.group.epochs[place] = partition.committedLeaderEpoch
                }
            }
        }
        return try base.encoded(
            OffsetCommitResponse(
                topics: request.topics.map { topic in
                    .init(
                        name: topic.name,
                        partitions: topic.partitions.map {
                            .init(partitionIndex: $0.partitionIndex, errorCode: code)
                        })
                }))
    }

    private func fetch(_ request: OffsetFetchRequest) throws -> [UInt8] {
        let (offsets, epochs) = base.broker.state.withLock { ($0.group.offsets, $0.group.epochs) }
        return try base.encoded(
            OffsetFetchResponse(
                topics: Dictionary(grouping: offsets, by: \.key.topic).map { topic, offsets in
                    .init(
                        name: topic,
                        partitions: offsets.map {
                            .init(
                                partitionIndex: $0.key.partition, committedOffset: $0.value,
                                committedLeaderEpoch: epochs[$0.key] ?? .none)
                        })
                }))
    }

    private func delete(_ request: OffsetDeleteRequest) throws -> [UInt8] {
        try base.encoded(
            OffsetDeleteResponse(
                topics: request.topics.map { topic in
                    .init(
                        name: topic.name,
                        partitions: topic.partitions.map { .init(partitionIndex: $0.partitionIndex) })
                }))
    }

    // MARK: Transactions

    private func transactionAnswer(_ api: APIKey) throws -> [UInt8]? {
        switch api {
        case .addPartitionsToTxn: return try base.encoded(AddPartitionsToTxnResponse())
        case .endTxn: return try base.encoded(EndTxnResponse(errorCode: base.refusal ?? .none))
        case .listTransactions:
            return try base.encoded(
                ListTransactionsResponse(transactionStates: [
                    .init(transactionalID: "x", transactionState: "Ongoing")
                ]))
        case .describeTransactions:
            return try base.encoded(
                DescribeTransactionsResponse(
                    transactionStates: [.init(transactionalID: "x", transactionState: "Ongoing")]))
        case .describeProducers:
            return try base.encoded(
                DescribeProducersResponse(topics: [
                    .init(
                        name: "t",
                        partitions: [
                            .init(partitionIndex: 0, activeProducers: [.init(producerID: ProducerID(5))])
                        ])
                ]))
        case .writeTxnMarkers:
            return try base.encoded(
                WriteTxnMarkersResponse(markers: [
                    .init(
                        producerID: ProducerID(5),
                        topics: [.init(name: "t", partitions: [.init(partitionIndex: 0)])])
                ]))
        default: return nil
        }
    }
}

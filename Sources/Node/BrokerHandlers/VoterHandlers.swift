internal import Base
internal import BrokerCore
internal import KafkaProtocol
internal import RaftController
internal import RecordFormat

/// AddRaftVoter, RemoveRaftVoter and UpdateRaftVoter: the voters of the metadata quorum (KIP-853).
enum VoterHandlers {
    static let served = [
        ServedAPI(0...1, .cluster(.alter), .controller) { (request: AddRaftVoterRequest, context) in
            add(request, context)
        },
        ServedAPI(0...0, .cluster(.alter), .controller) { (request: RemoveRaftVoterRequest, context) in
            remove(request, context)
        },
        // Voters that have all moved tell each other their addresses before there is a leader.
        ServedAPI(0...0, .cluster(.clusterAction), .duringStart) {
            (request: UpdateRaftVoterRequest, context) in
            if QuorumMemberHandlers.admits(context) { update(request, context) }
        },
    ]

    /// The versions that a new voter must support: up to the one that identifies voters by their directories.
    private static let supportedVersions: ClosedRange<Int16> = 0...ControlRecord.kraftVersionOfVoters

    /// For requests without a time-out.
    private static let usualMilliseconds: Int64 = 30_000
    /// Short, because voters repeat the request.
    private static let updateMilliseconds: Int64 = 1_000

    private static func add(_ request: AddRaftVoterRequest, _ context: RequestContext) {
        let answer: @Sendable (CommandRefusal?) -> Void = { refusal in
            note(refusal, "voter not added", request.voterID, context)
            context.respond(
                AddRaftVoterResponse(errorCode: refusal?.code ?? .none, errorMessage: refusal?.message))
        }
        if let refusal = check(request.clusterID, request.voterID, request.voterDirectoryID, context) {
            return answer(refusal)
        }
        guard !request.listeners.isEmpty else {
            return answer(
                CommandRefusal(
                    .invalidRequest, "the request does not say where node \(request.voterID) listens"))
        }
        let voter = KRaftVoter(
            id: request.voterID, directoryID: request.voterDirectoryID,
            endpoints: request.listeners.map { .init(name: $0.name, host: $0.host, port: $0.port) },
            supportedVersions: supportedVersions)
        let milliseconds = request.timeoutMilliseconds > 0 ? Int64(request.timeoutMilliseconds) : nil
        submit(
            .add(voter), within: milliseconds ?? usualMilliseconds,
            waitsForCommit: request.ackWhenCommitted, context, answer)
    }

    private static func remove(_ request: RemoveRaftVoterRequest, _ context: RequestContext) {
        let answer: @Sendable (CommandRefusal?) -> Void = { refusal in
            note(refusal, "voter not removed", request.voterID, context)
            context.respond(
                RemoveRaftVoterResponse(errorCode: refusal?.code ?? .none, errorMessage: refusal?.message))
        }
        if let refusal = check(request.clusterID, request.voterID, request.voterDirectoryID, context) {
            return answer(refusal)
        }
        submit(
            .remove(id: request.voterID, directoryID: request.voterDirectoryID), within: usualMilliseconds,
            context, answer)
    }

    private static func update(_ request: UpdateRaftVoterRequest, _ context: RequestContext) {
        let answer: @Sendable (CommandRefusal?) -> Void = { refusal in
            let isElsewhere = refusal?.code == .notController
            // Voters repeat the request during elections, and until their new disk is accepted.
            if !isElsewhere, refusal?.code != .voterNotFound {
                note(refusal, "voter not updated", request.voterID, context)
            }
            context.respond(
                UpdateRaftVoterResponse(
                    errorCode: isElsewhere ? .notLeaderOrFollower : refusal?.code ?? .none))
        }
        if let refusal = check(request.clusterID, request.voterID, request.voterDirectoryID, context) {
            return answer(refusal)
        }
        guard let change = QuorumChange(request) else {
            return answer(
                CommandRefusal(.invalidRequest, "node \(request.voterID) says no address, or no versions"))
        }
        submit(change, within: updateMilliseconds, context, answer)
    }

    private static func check(
        _ clusterID: String?, _ voterID: Int32, _ directoryID: DirectoryID, _ context: RequestContext
    ) -> CommandRefusal? {
        if let clusterID, clusterID != context.core.clusterID {
            return CommandRefusal(
                .inconsistentClusterID,
                "this is cluster \(context.core.clusterID), the request is for another one")
        }
        if voterID < 0 || directoryID.isReserved {
            return CommandRefusal(
                .invalidRequest, "a voter is named by its node ID and the ID of its metadata directory")
        }
        return nil
    }

    private static func note(
        _ refusal: CommandRefusal?, _ event: StaticString, _ voterID: Int32, _ context: RequestContext
    ) {
        guard let refusal else {
            // Voters update their own entries.
            if context.header.apiKey != .updateRaftVoter {
                context.noteClusterChange(.alter, [LogField("voter", voterID)])
            }
            return context.core.logger.log(
                .info, "voters changed",
                [LogField("voter", voterID), LogField("request", context.header.name)])
        }
        context.logRefusal(event, .warn) {
            [
                LogField("voter", voterID), LogField("error", refusal.code),
                LogField("reason", refusal.message),
            ]
        }
    }

    /// Has this node's controller change the voters.
    /// - Parameter answer: called once, on the lane of the request.
    private static func submit(
        _ change: QuorumChange, within milliseconds: Int64, waitsForCommit: Bool = true,
        _ context: RequestContext,
        _ answer: @escaping @Sendable (CommandRefusal?) -> Void
    ) {
        let lane = context.core.lane
        context.broker.controller.perform { host in
            guard let host else {
                lane.perform { answer(ControllerAccess.stopped) }
                return
            }
            // From now on there are, or will be, other nodes.
            host.meetOthers()
            host.controller.submit(change, within: milliseconds, waitsForCommit: waitsForCommit) { refusal in
                lane.perform { answer(refusal) }
            }
        }
    }
}

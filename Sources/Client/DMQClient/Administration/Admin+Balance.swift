internal import Base
public import KafkaProtocol
public import RecordFormat

/// What the balancer of a dmq cluster does and plans.
public struct BalanceStatus: Sendable {
    /// One change of one partition.
    public struct Move: Hashable, Sendable {
        public let partition: TopicPartition
        /// `leader`, `lane`, `directory` or `copy`.
        public let action: String
        /// Such as `lost-broker`, `drain`, `new-broker` or `leader-traffic`.
        public let reason: String
        /// Brokers; the same one for a move between lanes or log directories.
        public let source: Int32
        public let target: Int32
        /// The number of the lane or the path of the directory, for moves within a broker.
        public let sourcePlace: String?
        public let targetPlace: String?
        public let byteCount: Int64
        public let remainingByteCount: Int64
        public let isRunning: Bool
    }

    /// Why moves that are needed are not planned.
    public struct Blocker: Hashable, Sendable {
        /// A name for programs, such as `absent-broker` or `no-space`.
        public let cause: String
        /// The reason of the moves that are held up; nil if they have several.
        public let reason: String?
        public let partitionCount: Int
        public let message: String
        public let remedy: String
    }

    /// A broker now, and after the planned moves.
    public struct Broker: Hashable, Sendable {
        public let id: Int32
        public let rack: String?
        public let state: BalancedBrokerState
        /// Why it is demoted, since when it is absent, or where its replicas go.
        public let detail: String?
        /// A drain is requested, whatever the state is.
        public let isDraining: Bool
        public let replicaCount: Int
        public let leaderCount: Int
        public let byteCount: Int64
        public let bytesInPerSecond: Int64
        public let bytesOutPerSecond: Int64
        public let plannedReplicaCount: Int
        public let plannedLeaderCount: Int
        public let plannedByteCount: Int64
    }

    public let state: BalancerState
    /// Whether replicas are also copied to even out traffic and sizes.
    public let includesLoad: Bool
    /// Running and planned moves, including those that `moves` leaves out.
    public let moveCount: Int
    public let runningCount: Int
    public let remainingByteCount: Int64
    /// Nil if it is unknown.
    public let remainingMilliseconds: Int64?
    /// The measured rate of all copies together.
    public let copyBytesPerSecond: Int64
    /// The rate at which each broker may receive copies; nil without a limit.
    public let throttleBytesPerSecond: Int64?
    /// The partitions that stay where a user has placed them.
    public let placedByHandCount: Int
    /// The partitions that `cancel` has reverted, or `release` has released.
    public let changedCount: Int
    /// The running ones first, then the most urgent.
    public let moves: [Move]
    public let blockers: [Blocker]
    public let brokers: [Broker]
}

/// An order to the balancer. Each may be repeated when its outcome is unknown.
public enum BalanceOrder: Hashable, Sendable {
    /// Balances now, also while the balancer is off or paused.
    case start(includesLoad: Bool)
    /// No new moves begin.
    case pause
    case resume
    /// Reverts the running copies where that is safe, and pauses.
    case cancel
    /// Moves all replicas off a broker, to any others if there is no replacement.
    case drain(broker: Int32, replacement: Int32?)
    case endDrain(broker: Int32)
    /// Lets the balancer move partitions that were placed by hand; nil stands for all topics.
    case release(topics: [String]?)
}

extension Admin {
    /// The state and the plan of the balancer. Kafka has none: the call then fails with
    /// `LinkError.unsupportedAPI`.
    /// - Parameter moveLimit: the most moves that the result lists.
    public func describeBalance(moveLimit: Int = 100) async throws(ClientError) -> BalanceStatus {
        try await send(BalanceRequest(), .describe, moveLimit: moveLimit)
    }

    /// Gives the balancer an order, and returns its state afterwards.
    /// - Parameter onlyValidates: for `start` and `drain`: returns the plan, and changes nothing.
    public func balance(
        _ order: BalanceOrder, onlyValidates: Bool = false, moveLimit: Int = 100
    ) async throws(ClientError) -> BalanceStatus {
        var request = BalanceRequest(validateOnly: onlyValidates)
        let operation: BalanceOperation
        switch order {
        case .start(let includesLoad): (operation, request.includesLoad) = (.start, includesLoad)
        case .pause: operation = .pause
        case .resume: operation = .resume
        case .cancel: operation = .cancel
        case .drain(let broker, let replacement):
            (operation, request.brokerID, request.replacementID) = (.drain, broker, replacement ?? -1)
        case .endDrain(let broker): (operation, request.brokerID) = (.endDrain, broker)
        case .release(let topics): (operation, request.topics) = (.release, topics)
        }
        if onlyValidates, operation != .start, operation != .drain {
            throw .configuration(
                setting: "onlyValidates", value: "true", reason: "only start and drain have a dry run")
        }
        return try await send(request, operation, moveLimit: moveLimit)
    }

    private func send(
        _ request: BalanceRequest, _ operation: BalanceOperation, moveLimit: Int
    ) async throws(ClientError) -> BalanceStatus {
        var request = request
        request.operation = operation.rawValue
        request.maxMoves = Int32(clamping: max(moveLimit, 0))
        return try await ask(
            request,
            refusal: { response, broker in
                Self.failure(.balance, broker, "the cluster", response.errorCode, response.errorMessage)
            }, { response, _ in BalanceStatus(response) })
    }
}

extension BalanceStatus {
    /// States of later releases are read as the most harmless ones that promise nothing.
    @_spi(Commands) public init(_ response: BalanceResponse) {
        state = BalancerState(rawValue: response.state) ?? .waiting
        includesLoad = response.includesLoad
        moveCount = Int(response.moveCount)
        runningCount = Int(response.runningCount)
        remainingByteCount = response.remainingBytes
        remainingMilliseconds = response.remainingMilliseconds < 0 ? nil : response.remainingMilliseconds
        copyBytesPerSecond = response.copyBytesPerSecond
        throttleBytesPerSecond = response.throttleBytesPerSecond < 0 ? nil : response.throttleBytesPerSecond
        placedByHandCount = Int(response.placedByHandCount)
        changedCount = Int(response.changedCount)
        moves = response.moves.map {
            Move(
                partition: TopicPartition(topic: $0.topic, partition: $0.partitionIndex), action: $0.action,
                reason: $0.reason, source: $0.sourceID, target: $0.targetID, sourcePlace: $0.sourcePlace,
                targetPlace: $0.targetPlace, byteCount: $0.bytes, remainingByteCount: $0.remainingBytes,
                isRunning: $0.isRunning)
        }
        blockers = response.blockers.map {
            Blocker(
                cause: $0.cause, reason: $0.reason, partitionCount: Int($0.partitionCount),
                message: $0.message, remedy: $0.remedy)
        }
        brokers = response.brokers.map {
            Broker(
                id: $0.brokerID, rack: $0.rack, state: BalancedBrokerState(rawValue: $0.state) ?? .active,
                detail: $0.detail, isDraining: $0.isDraining, replicaCount: Int($0.replicaCount),
                leaderCount: Int($0.leaderCount), byteCount: $0.bytes, bytesInPerSecond: $0.bytesInPerSecond,
                bytesOutPerSecond: $0.bytesOutPerSecond, plannedReplicaCount: Int($0.plannedReplicaCount),
                plannedLeaderCount: Int($0.plannedLeaderCount), plannedByteCount: $0.plannedBytes)
        }
    }
}

internal import Base
internal import KafkaProtocol
internal import RecordFormat

/// A member's progress towards its target assignment (KIP-848). The raw values are stored in records.
///
/// - `stable`: the member has exactly the partitions of the target assignment that it last saw.
/// - `unrevoked`: the member owns partitions outside its target. It stays in this state until it has revoked
///   all of them.
/// - `unreleased`: the member waits for partitions that another member still owns. The state is computed
///   again when that member releases partitions, or when there is a new target assignment.
enum ConsumerMemberState: Int8, CaseIterable, Sendable {
    case stable = 0
    case unrevoked = 1
    case unreleased = 2
    /// Stands for a state that a newer release wrote and this release does not know. The member's next
    /// heartbeat computes its state again from the target assignment.
    case unknown = 127
}

/// A member of a consumer group (KIP-848).
struct ConsumerMember: Equatable {
    typealias Classic = ConsumerGroupMemberMetadataValue.ClassicMemberMetadata

    /// Special member epochs in a heartbeat: 0 joins the group, -1 leaves it.
    static let joiningEpoch: Int32 = 0
    static let leavingEpoch: Int32 = -1
    /// The member epoch with which a static member leaves temporarily and keeps its assignment.
    static let pausingEpoch: Int32 = -2

    var id: String
    var instanceID: String?
    var rackID: String?
    var clientID = ""
    var clientHost = ""
    /// The rebalance time-out in milliseconds; -1 if the member has not sent one.
    var rebalanceTimeout: Int32 = -1
    /// The names of the subscribed topics, sorted.
    var topicNames: [String] = []
    /// A regular expression that subscribes to further topics.
    var pattern: String?
    var assignor: String?
    /// The session time-out and protocols of a member that uses JoinGroup and SyncGroup; nil for others.
    var classic: Classic?

    // The following fields are stored in the member's current assignment record.

    private(set) var epoch = joiningEpoch
    private(set) var previousEpoch: Int32 = -1
    var state = ConsumerMemberState.stable
    /// The partitions that the member may consume.
    var assigned = PartitionSet()
    /// The partitions that the member must revoke, and may still be consuming.
    var revoking = PartitionSet()
    /// The member epoch since which it has held each partition, as far as the replayed records tell.
    private(set) var heldSince: [TopicID: [Int32: Int32]] = [:]

    init(id: String) { self.id = id }

    var isClassic: Bool { classic != nil }

    /// Whether this static member has left temporarily.
    var isPausing: Bool { epoch == Self.pausingEpoch }

    /// The assigned partitions and those being revoked. No other member may be assigned any of them.
    var held: PartitionSet {
        if revoking.isEmpty { return assigned }
        var result = assigned
        result.formUnion(revoking)
        return result
    }

    func isReconciled(to target: Int32) -> Bool { state == .stable && epoch == target }

    /// Sets the member epoch and remembers the previous epoch. If the response with the new epoch is lost,
    /// the member will send the previous epoch again, and the coordinator must recognize it.
    mutating func setEpoch(_ next: Int32) {
        if next == epoch { return }
        previousEpoch = epoch
        epoch = next
    }

    /// Returns a copy of this static member for when it rejoins with the member ID `id`. The copy has the
    /// same assignment, and its epochs are reset.
    func successor(_ id: String) -> ConsumerMember {
        var result = self
        result.id = id
        result.epoch = Self.joiningEpoch
        result.previousEpoch = -1
        result.heldSince = [:]
        return result
    }

    // MARK: Records

    mutating func applyMetadata(_ value: ConsumerGroupMemberMetadataValue) {
        instanceID = value.instanceID
        rackID = value.rackID
        clientID = value.clientID
        clientHost = value.clientHost
        rebalanceTimeout = value.rebalanceTimeoutMilliseconds
        topicNames = value.subscribedTopicNames.sorted()
        pattern = value.subscribedTopicRegex.flatMap { $0.isEmpty ? nil : $0 }
        assignor = value.serverAssignor
        // A classic member always has at least one protocol, so an empty list means that this is not a
        // classic member. Records can hold an empty structure instead of null, because Kafka and early dmq
        // builds differ in which of the two they omit.
        classic = value.classicMemberMetadata.flatMap { $0.supportedProtocols.isEmpty ? nil : $0 }
    }

    var metadata: ConsumerGroupMemberMetadataValue {
        ConsumerGroupMemberMetadataValue(
            instanceID: instanceID, rackID: rackID, clientID: clientID, clientHost: clientHost,
            subscribedTopicNames: topicNames, subscribedTopicRegex: pattern ?? "",
            rebalanceTimeoutMilliseconds: rebalanceTimeout, serverAssignor: assignor,
            classicMemberMetadata: classic)
    }

    mutating func applyAssignment(_ value: ConsumerGroupCurrentMemberAssignmentValue?) {
        defer {
            let before = exchange(&heldSince, with: [:])
            for (topic, partitions) in held.topics where epoch > Self.joiningEpoch {
                for number in partitions {
                    heldSince[topic, default: [:]][number] = before[topic]?[number] ?? epoch
                }
            }
        }
        guard let value else {
            (epoch, previousEpoch, state) = (Self.joiningEpoch, -1, .stable)
            (assigned, revoking) = (PartitionSet(), PartitionSet())
            return
        }
        epoch = value.memberEpoch
        previousEpoch = value.previousMemberEpoch
        state = ConsumerMemberState(rawValue: value.state) ?? .unknown
        assigned = PartitionSet(value.assignedPartitions.map { ($0.topicID, $0.partitions) })
        revoking = PartitionSet(value.partitionsPendingRevocation.map { ($0.topicID, $0.partitions) })
    }

    var current: ConsumerGroupCurrentMemberAssignmentValue {
        typealias Topic = ConsumerGroupCurrentMemberAssignmentValue.TopicPartitions
        return ConsumerGroupCurrentMemberAssignmentValue(
            memberEpoch: epoch, previousMemberEpoch: previousEpoch, state: state.rawValue,
            assignedPartitions: assigned.sorted.map { Topic(topicID: $0.topic, partitions: $0.partitions) },
            partitionsPendingRevocation: revoking.sorted.map {
                Topic(topicID: $0.topic, partitions: $0.partitions)
            })
    }
}

extension NameDictionary<ConsumerMember> {
    /// Sorts the keys, because each comparison of two members would copy them.
    var sortedByID: [ConsumerMember] { keys.sorted().compactMap { self[$0] } }
}

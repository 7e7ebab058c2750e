internal import Base
public import ClusterRules
public import DMQClient
internal import RecordFormat
internal import SystemIO

/// Cordons a broker and moves its replicas to other brokers. The controller carries out the moves, so they
/// continue if the caller ends.
public struct BrokerDrain: Sendable {
    /// The result of `begin`.
    public struct Start: Sendable {
        /// Why the controller has refused moves, in the order of their partitions.
        public let refusals: [ClientError]
        /// All moves were refused, and the broker accepts new replicas as it did before.
        public let isUndone: Bool
    }

    public let plan: DrainPlan
    private let broker: Int32
    private let admin: Admin
    private let wasCordoned: Bool

    private static let pauseSeconds = 1

    /// Plans the moves, and changes nothing.
    public init(emptying broker: Int32, _ admin: Admin) async throws {
        let brokers = try await admin.describeCluster(includesFenced: true).brokers
        guard brokers.contains(where: { $0.id == broker }) else {
            throw CommandFailure("there is no broker \(broker); dmq broker list shows the brokers")
        }
        let cordoned = await Cordon.brokers(among: brokers, admin)
        // Before the topics: a move that ends in between then changes nothing.
        let moves = try await admin.listReassignments()
        let topics = try await admin.describeTopics().values.map { try $0.get() }
        self.broker = broker
        self.admin = admin
        wasCordoned = cordoned.contains(broker)
        plan = DrainPlan(
            emptying: broker, Self.partitions(of: topics, moves),
            racks: Cordon.openRacks(brokers, cordoned: cordoned.union([broker])))
    }

    private static func partitions(
        of topics: [TopicDescription], _ moves: [OngoingReassignment]
    ) -> [DrainPlan.Partition] {
        let removing = Dictionary(
            moves.map { ($0.partition, $0.removing) }, uniquingKeysWith: { first, _ in first })
        return topics.sorted { $0.name < $1.name }.flatMap { topic in
            topic.partitions.map { partition in
                let place = TopicPartition(topic: topic.name, partition: partition.partition)
                return DrainPlan.Partition(
                    place: place, replicas: partition.replicas, removing: removing[place] ?? [],
                    hasLeader: partition.leader != nil)
            }
        }
    }

    /// Cordons the broker and begins the planned moves.
    public func begin() async throws(ClientError) -> Start {
        try await Cordon.add(broker, admin)
        let failures = try await admin.beginReassignments(plan.targets)
        let isUndone = !failures.isEmpty && failures.count == plan.targets.count && !wasCordoned
        if isUndone { try await Cordon.remove(broker, admin) }
        return Start(refusals: failures.keys.inOrder().compactMap { failures[$0] }, isUndone: isUndone)
    }

    /// Waits until no partition is leaving the broker, or until the time is over.
    /// - Returns: the number of partitions that are still leaving it.
    public func wait(atMost limit: Duration) async throws(ClientError) -> Int {
        var waited = Duration.zero
        while true {
            let count = try await admin.listReassignments().count { $0.removing.contains(broker) }
            if count == 0 || waited >= limit { return count }
            Pause().wait(nanoseconds: .nanoseconds(seconds: Self.pauseSeconds))
            waited += .seconds(Self.pauseSeconds)
        }
    }
}

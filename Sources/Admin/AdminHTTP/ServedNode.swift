public import ClusterRules
public import KafkaProtocol
public import RecordFormat
public import Security
public import Settings
public import SystemIO
public import Transport

/// What the REST interface needs from its node besides Kafka's protocol. The program makes `BrokerNode`
/// conform, so that a change in the broker does not compile this module again.
///
/// The functions may wait for lanes, so lanes must not call them. Those that report the node's state or ask
/// its peers return nil when it is stopping.
public protocol ServedNode: AnyObject, Sendable {
    var nodeID: Int32 { get }
    var clusterID: String { get }
    var isBroker: Bool { get }
    var isServing: Bool { get }
    var settings: SettingValues { get }
    var listeners: [Transport.Listener] { get }

    // MARK: Access

    var hasAuthorizer: Bool { get }
    func needsLogin(listener: String) -> Bool
    func takesPasswords(listener: String) -> Bool
    func passwordMechanism(of user: String, listener: String) -> SaslMechanism?
    func explainDenial(of key: APIKey, to user: String, on type: ResourceType, _ resource: String) -> String

    // MARK: Requests

    /// Opens a connection within the process, which the node treats as one from `peer`.
    func connect(
        listener: String, local: SocketAddress, peer: SocketAddress, peerSubject: CertificateSubject?
    ) throws(IOError) -> Socket

    /// Asks each other broker for whose ID `request` returns a request, and waits for the responses.
    func askPeers<Request: RequestMessage>(
        version: Int16, includesFenced: Bool, _ request: @escaping @Sendable (Int32) -> Request?
    ) -> PeerResponses<Request.Response>?

    /// Sends a request once to another broker. `done` is called on any thread, and must not wait.
    func forward<Request: RequestMessage>(
        _ request: Request, toLeaderOf partition: TopicPartition, version: Int16, milliseconds: Int64,
        _ done: @escaping @Sendable (ForwardingResult<Request.Response>) -> Void)

    // MARK: State

    /// Nil unless a lane is stalled. It does not wait.
    var stall: Finding? { get }
    func controller() -> (any ControllerFacts)?
    /// Waits for every lane, which shows that none hangs.
    func activity() -> (controller: (any ControllerFacts)?, lanes: [LaneCounters])?
    func hasTopic(_ topic: InternalTopic) -> Bool
    /// The online brokers whose metrics can have the findings of health, in the order of their IDs.
    func brokersThatExamineHealth() -> [Int32]?
    func readinessFacts() -> Readiness.Facts?
    func replicaSurvey() -> ReplicaSurvey?
    func underReplicatedCounts() -> NameDictionary<Int>?
    func partitionCounts() -> PartitionCounts?
    func partitionCounts(ofTopics names: [String]) -> PartitionCounts?
    func rejections() -> [any RejectionFacts]?
    /// The metrics of the node and of its HTTP server, in the text format of Prometheus.
    func metricsPage(with server: AdminServer) -> [UInt8]?
    func beginHistory()
    /// The type that decodes the histories of brokers.
    var historyType: any HistoryPoint.Type { get }
}

/// The responses of other brokers in the order of their IDs, and the brokers that are fenced or silent.
/// `unsupported` are those of the missing ones that do not serve the request.
public typealias PeerResponses<Response> = (
    answers: [(broker: Int32, response: Response)], missing: [Int32], unsupported: [Int32]
)

/// What has become of a request to the leader of a partition.
public enum ForwardingResult<Response: Sendable>: Sendable {
    case response(Response, BufferSlice)
    /// Nothing was sent, because no other broker is known to lead the partition.
    case noOtherLeader
    /// The leader has not responded in time, but may have carried out the request.
    case silence(broker: Int32)
}

/// The quorum and the brokers as one node sees them. The broker's `ControllerStatus` describes the members.
public protocol ControllerFacts: Sendable {
    var leaderID: Int32 { get }
    var leaderAddress: String? { get }
    var voterIDs: [Int32] { get }
    var isActive: Bool { get }
    var isOutOfTouch: Bool { get }
    var epoch: Int32 { get }
    var committedOffset: Int64 { get }
    var failure: String? { get }
    var registrations: [Int32: any BrokerFacts] { get }
    var fencedBrokerCount: Int { get }
    var demotedBrokerCount: Int { get }
    var silentPeerCount: Int { get }
    var topicCount: Int { get }
}

/// The registration of a broker, and the time since its last heartbeat.
public protocol BrokerFacts: Sendable {
    var epoch: Int64 { get }
    var silentMilliseconds: Int64? { get }
}

/// A request, login or connection that the node has refused.
public protocol RejectionFacts: Sendable {
    var ageMilliseconds: Int64 { get }
    var event: String { get }
    var fields: [(name: String, value: String)] { get }
}

/// The figures of one interval. The broker's `HistorySample` describes the members.
public protocol HistoryPoint: Sendable {
    var partCount: Int { get }
    var lag: Int64? { get }
    var timestamp: Int64 { get }
    var bytesIn: Int64 { get }
    var bytesOut: Int64 { get }
    var recordsIn: Int64 { get }
    var recordsOut: Int64 { get }
    var logBytes: Int64 { get }
    var diskUsedBytes: Int64 { get }
    var diskTotalBytes: Int64 { get }
    var produceCount: Int64 { get }
    func produceMilliseconds(percentile: Int) -> Double?
    mutating func merge(_ other: Self)

    static var intervalMilliseconds: Int64 { get }
    static var keptMilliseconds: Int64 { get }
    static func samples(in numbers: [Int64]) -> [Self]?
}

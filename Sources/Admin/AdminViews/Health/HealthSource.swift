public import ClusterRules
public import KafkaProtocol

/// The way in which an `Examination` reaches a cluster: as a client, or from within one of its nodes.
public protocol HealthSource: Sendable {
    /// The brokers, the quorum and the contacts, which the source has collected first.
    var outline: ClusterFacts { get }

    /// The node in whose process the examination runs; nil for a client.
    var ownNode: Int32? { get }

    /// Sends a request to each of the nodes, at the same time if it can.
    func ask<Request>(_ question: HealthQuestion<Request>, of nodes: [Int32]) async
        -> [Int32: Result<Request.Response, Unanswered>]

    /// Sends a request that any node can answer.
    func ask<Request>(_ question: HealthQuestion<Request>) async -> Result<Request.Response, Unanswered>

    /// The value of a setting at those of the nodes that tell it.
    func values(ofSetting name: String, at nodes: [Int32]) async -> [Int32: String]

    func surveyPartitions() async -> Result<ReplicaSurvey, Unanswered>

    /// Those of the topics that the reader may know of.
    func visible(among topics: NameSet) async -> NameSet

    /// Removes from a node's answers about groups what the reader may not see.
    func restrict(_ groups: GroupAnswers, of node: Int32) async -> GroupAnswers
}

/// A request of an examination.
public struct HealthQuestion<Request: RequestMessage>: Sendable {
    public let request: Request
    public let versions: ClosedRange<Int16>
    /// Finds the error in a response. A source returns only responses without one.
    public let errorCode: @Sendable (Request.Response) -> ErrorCode

    init(
        _ request: Request, _ versions: ClosedRange<Int16>,
        errorCode: @escaping @Sendable (Request.Response) -> ErrorCode = { _ in .none }
    ) {
        self.request = request
        self.versions = versions
        self.errorCode = errorCode
    }
}

/// Why a question has no answer. The texts are half a sentence.
public enum Unanswered: Error, Sendable, Equatable {
    /// The node runs Kafka, so what was asked about does not exist there.
    case unsupported
    /// No response has arrived in time.
    case silent(String?)
    case refused(String)

    public init(_ code: ErrorCode) {
        self = code == .unsupportedVersion ? .unsupported : .refused("the answer is \(code.name)")
    }

    /// Nil if nothing is left unknown.
    var reason: String? {
        switch self {
        case .unsupported: nil
        case .silent: "no answer has arrived in time"
        case .refused(let reason): reason
        }
    }
}

/// What one node says about its queues and streams groups.
public struct GroupAnswers: Sendable {
    public var list: ListGroupsResponse
    /// The streams groups that are not ready.
    public var described: [StreamsGroupDescribeResponse.DescribedGroup]
}

public import KafkaProtocol

/// Asks one node for a report about itself, within a Scrub request that describes. That request needs the
/// same permission as `/metrics`, works with every kind of login, and reaches voters that are no brokers.
///
/// | tag | in | value |
/// | --- | --- | --- |
/// | 10054 | `ScrubRequest` | UTF-8: the subject, and after a space the node's ID unless any node will do |
/// | 10055 | `ScrubResponse.Node` | the report |
/// | 10056 | `ScrubResponse.Node` | UTF-8: why there is no report |
public struct NodeQuestion: Sendable {
    /// What the report is about.
    public enum Subject: String, Sendable, CaseIterable {
        /// `MachineFacts`, as JSON.
        case machine
        /// In the text format of Prometheus.
        case metrics
    }

    /// What a node answers.
    public enum Reply: Sendable {
        case report([UInt8])
        case failure(String)

        /// Nil for a node that does not know the question.
        public init?(in fields: [UnknownTaggedField]) {
            if let field = fields.first(where: { $0.tag == reportTag }) {
                self = .report(field.bytes)
            } else if let field = fields.first(where: { $0.tag == failureTag }) {
                self = .failure(String(decoding: field.bytes, as: UTF8.self))
            } else {
                return nil
            }
        }

        public var field: UnknownTaggedField {
            switch self {
            case .report(let bytes): UnknownTaggedField(tag: reportTag, bytes: bytes)
            case .failure(let reason): UnknownTaggedField(tag: failureTag, bytes: Array(reason.utf8))
            }
        }
    }

    private static let questionTag: UInt32 = 10054
    private static let reportTag: UInt32 = 10055
    private static let failureTag: UInt32 = 10056

    public let subject: Subject
    /// Nil for the node that gets the request. Any other is asked only with `includesPeers`.
    public let node: Int32?

    public init(_ subject: Subject, node: Int32?) { (self.subject, self.node) = (subject, node) }

    /// Nil if the request has no question that this release knows.
    public init?(in request: ScrubRequest) {
        guard request.operation == ScrubOperation.describe.rawValue,
            let field = request.unknownTaggedFields.first(where: { $0.tag == Self.questionTag })
        else { return nil }
        let words = String(decoding: field.bytes, as: UTF8.self).split(separator: " ", maxSplits: 2)
        guard let subject = words.first.flatMap({ Subject(rawValue: String($0)) }) else { return nil }
        self.init(subject, node: words.dropFirst().first.flatMap { Int32($0) })
    }

    /// - Parameter isRelayed: the receiver is to pass the request on to `node`.
    public func request(isRelayed: Bool) -> ScrubRequest {
        var request = ScrubRequest(
            operation: ScrubOperation.describe.rawValue, includesPeers: isRelayed, includesFenced: isRelayed)
        let text = subject.rawValue + (node.map { " \($0)" } ?? "")
        request.unknownTaggedFields = [UnknownTaggedField(tag: Self.questionTag, bytes: Array(text.utf8))]
        return request
    }
}

public import KafkaProtocol

/// Asks one node for a report about itself, within a Scrub request that describes. That request needs the
/// same permission as `/metrics`, works with every kind of login, and reaches voters that are no brokers.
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
            if let bytes = NodeReportField.bytes(in: fields) {
                self = .report(bytes)
            } else if let reason = MissingReportField.text(in: fields) {
                self = .failure(reason)
            } else {
                return nil
            }
        }

        public var field: UnknownTaggedField {
            switch self {
            case .report(let bytes): NodeReportField.make(bytes: bytes)
            case .failure(let reason): MissingReportField.make(text: reason)
            }
        }
    }

    public let subject: Subject
    /// Nil for the node that gets the request. Any other is asked only with `includesPeers`.
    public let node: Int32?

    public init(_ subject: Subject, node: Int32?) { (self.subject, self.node) = (subject, node) }

    /// Nil if the request has no question that this release knows.
    public init?(in request: ScrubRequest) {
        guard request.operation == ScrubOperation.describe.rawValue,
            let text = ReportQuestionField.text(in: request.unknownTaggedFields)
        else { return nil }
        let words = text.split(separator: " ", maxSplits: 2)
        guard let subject = words.first.flatMap({ Subject(rawValue: String($0)) }) else { return nil }
        self.init(subject, node: words.dropFirst().first.flatMap { Int32($0) })
    }

    /// - Parameter isRelayed: the receiver is to pass the request on to `node`.
    public func request(isRelayed: Bool) -> ScrubRequest {
        var request = ScrubRequest(
            operation: ScrubOperation.describe.rawValue, includesPeers: isRelayed, includesFenced: isRelayed)
        let text = subject.rawValue + (node.map { " \($0)" } ?? "")
        request.unknownTaggedFields = [ReportQuestionField.make(text: text)]
        return request
    }
}

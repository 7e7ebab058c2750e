public import KafkaProtocol

/// Finds out whether a connection has reached the node that it was opened for.
///
/// Addresses pass from one node to another, for example between pods, and name servers follow late. A
/// connection to the wrong node works, so nothing else would make the link resolve the name again. Kafka
/// ignores the question, and counts as the right node.
public struct NodeIdentity: Sendable {
    /// Tells a node from another process that runs on a copy of its disk.
    public struct Process: Sendable {
        public let number: Int64
        /// Stand for the IDs of its log directories.
        public let directories: [Int64]

        public init(number: Int64, directories: [Int64]) {
            self.number = number
            self.directories = directories
        }
    }

    public let nodeID: Int32
    /// Nil for a node of another cluster.
    public let process: Process?

    /// Nil if the response does not say which node it is from.
    init?(_ response: APIVersionsResponse) {
        guard let id = AnsweringNodeField.read(response.unknownTaggedFields) else { return nil }
        let numbers = AnsweringProcessField.numbers(in: response.unknownTaggedFields) ?? []
        nodeID = Int32(clamping: id)
        process = numbers.first.map { Process(number: $0, directories: Array(numbers.dropFirst())) }
    }

    /// Stands for the ID of a node of another cluster, which is not revealed before authentication.
    private static let stranger: Int64 = -1

    /// The tagged fields with which a node answers those of an ApiVersions request.
    public static func answer(
        to request: APIVersionsRequest, nodeID: Int32, clusterID: String, process: @autoclosure () -> Process
    ) -> [UnknownTaggedField] {
        guard let asking = AskingClusterField.text(in: request.unknownTaggedFields) else { return [] }
        guard asking == clusterID else { return [AnsweringNodeField.make(stranger)] }
        let own = process()
        return [
            AnsweringNodeField.make(Int64(nodeID)),
            AnsweringProcessField.make(numbers: [own.number] + own.directories),
        ]
    }

    /// The tagged fields with which a node of this cluster asks; none for clients.
    static func question(clusterID: String?) -> [UnknownTaggedField] {
        clusterID.map { [AskingClusterField.make(text: $0)] } ?? []
    }

    /// Why the response is not that of the expected node; nil if it is, or does not say.
    /// - Parameter nodeID: nil or negative if any node of the cluster will do.
    static func mismatch(_ response: APIVersionsResponse, expecting nodeID: Int32?) -> String? {
        guard let answering = AnsweringNodeField.read(response.unknownTaggedFields) else { return nil }
        if answering == stranger {
            return "a node of another cluster answers; if that lasts, run dmq cluster health"
        }
        guard let nodeID, nodeID >= 0, answering != Int64(nodeID) else { return nil }
        return "node \(answering) answers; the name is resolved again"
    }
}

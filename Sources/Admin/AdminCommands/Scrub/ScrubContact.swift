internal import AdminViews
import Base
internal import ClusterTools
import DMQClient
internal import KafkaProtocol

/// Sends Scrub requests for the whole cluster to a broker that serves them. Kafka's brokers do not.
struct ScrubContact {
    private let admin: Admin
    /// The brokers to try. The one that has answered last comes first.
    private var brokers: [Int32]

    init(_ admin: Admin, _ cluster: ClusterDescription) {
        self.admin = admin
        brokers = cluster.brokers.filter { !$0.isFenced }.map(\.id)
    }

    /// - Throws: if the user lacks the permission, or no broker answers.
    mutating func ask(_ operation: ScrubOperation) async throws -> ScrubStatus {
        let request = ScrubRequest(operation: operation.rawValue, includesPeers: true)
        var failure: (any Error)? = brokers.isEmpty ? CommandFailure("no broker is online") : nil
        for (index, broker) in brokers.enumerated() {
            do throws(ClientError) {
                let response = try await admin.scrub(request, at: broker)
                brokers.swapAt(0, index)
                return ScrubStatus(response.nodes)
            } catch {
                if error.code == .clusterAuthorizationFailed { throw error }
                if case .link(.unsupportedAPI) = error { continue }
                failure = error
            }
        }
        if let failure { throw failure }
        return ScrubStatus(brokers.sorted().map { .init(nodeID: $0, errorCode: .unsupportedVersion) })
    }
}

import Base
internal import ClusterTools
import DMQClient
import RecordFormat

/// Finds the topics that a user may not describe. Metadata responses leave them out, but the brokers list
/// the replicas in their log directories to anyone with Describe on the cluster, which a backup needs anyway.
enum HiddenTopics {
    static func find(_ client: Client) async throws -> NameSet {
        let admin = Admin(sharingTimeoutOf: client)
        do throws(ClientError) {
            _ = try await admin.describeAccess(.init(principal: .everyone))
        } catch {
            if error.code == .securityDisabled { return [] }
            throw error
        }
        let stored = try await admin.describeLogDirectories().found.flatMap(\.replicas).map(\.partition.topic)
        // A broker that does not answer may have used up the time-out.
        let listed = try await Admin(sharingTimeoutOf: client).describeTopics()
        let unlisted = NameSet(stored).filter { listed[$0] == nil && !$0.hasPrefix("__") }.sorted()
        if unlisted.isEmpty { return [] }
        // The files of a deleted topic stay for a while.
        let described = try await Admin(sharingTimeoutOf: client).describeTopics(unlisted)
        return NameSet(
            unlisted.filter { name in
                guard case .failure(let error)? = described[name] else { return false }
                return error.code == .topicAuthorizationFailed
            })
    }
}

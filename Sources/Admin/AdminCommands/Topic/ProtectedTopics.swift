internal import ClusterMetadata
internal import ClusterTools
import DMQClient
import RecordFormat
internal import Settings

/// Finds protected topics ahead of the broker: for dry runs, for commands of several steps, and because
/// DeleteRecords has no error message.
enum ProtectedTopics {
    /// A topic whose settings the caller may not see is left to the broker.
    /// - Parameter harm: see `TopicProtection.refusal`.
    static func check(_ names: [String], _ harm: String, _ admin: Admin) async throws {
        let setting = TopicSettings.isProtected.name
        for name in names {
            let entries = try? await admin.describeSettings(of: .topic(name), names: [setting])
            guard let entry = entries?.first, let value = entry.value else { continue }
            let isGuarded: Bool = InternalTopic(name: name) != nil && entry.source != "DYNAMIC_TOPIC_CONFIG"
            if isGuarded || TopicProtection.isOn(in: [setting: value]) {
                throw CommandFailure(TopicProtection.refusal(name, harm))
            }
        }
    }
}

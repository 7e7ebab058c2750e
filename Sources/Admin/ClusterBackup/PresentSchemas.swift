import Base
internal import ClusterTools
import DMQClient
import RecordFormat
internal import RemoteLog
import SystemIO

/// The topic `_schemas` of a running cluster.
struct PresentSchemas {
    /// What a restore can do with the schemas that it has.
    enum Verdict: Equatable {
        /// The topic is missing, or has the first records from an interrupted run.
        case write(presentCount: Int?)
        /// The cluster has them all.
        case present
        /// Half a sentence with the reason.
        case leave(String)
    }

    let topic: TopicDescription
    private let settings: [String: String]
    private let client: Client

    /// Nil if the cluster has no such topic.
    static func find(_ client: Client) async throws -> PresentSchemas? {
        let admin = Admin(sharingTimeoutOf: client)
        guard let result = try await admin.describeTopics([SchemaTopic.name])[SchemaTopic.name] else {
            return nil
        }
        if case .failure(let error) = result, error.code == .unknownTopicOrPartition { return nil }
        let topic = try result.get()
        var settings: [String: String] = [:]
        for setting in BackupContent.changed(try await admin.describeSettings(of: .topic(topic.name))) {
            settings[setting.name] = setting.value
        }
        return PresentSchemas(topic: topic, settings: settings, client: client)
    }

    var isOwned: Bool { SchemaTopic.isOwned(topic.name, settings: settings) }

    /// - Parameter limit: the reading ends when it has this many records.
    func read(limit: Int = .max) async throws -> SchemaLog {
        var log = SchemaLog()
        try await SchemaTopic.read(with: client) { batch in
            try log.append(batch)
            return log.records.count < limit
        }
        return log
    }

    /// Records of two registries are never mixed, because an ID can mean another schema in each.
    static func verdict(
        for saved: BackupContent.Topic, _ target: RestoreTarget, _ client: Client, log: () throws -> SchemaLog
    ) async throws -> Verdict {
        do {
            guard let found = try await find(client) else {
                // A topic that this user can only create would leave the registry read-only.
                do {
                    _ = try await Admin(sharingTimeoutOf: client).describeSettings(of: .topic(saved.name))
                } catch {
                    if error.code == .topicAuthorizationFailed { return .leave(denial) }
                }
                return .write(presentCount: nil)
            }
            let (present, wanted) = (try await found.read(), try log())
            // An operator may have prepared the topic for another registry.
            let isPrepared = present.records.isEmpty && !saved.hasOwnSchemas
            if !found.isOwned, isPrepared || RestoredTopic.isInterrupted(found.settings, target),
                wanted.starts(with: present)
            {
                return .write(presentCount: present.records.count)
            }
            if present.starts(with: wanted) || present.continues(wanted) { return .present }
            if !present.records.isEmpty, wanted.starts(with: present) {
                return .leave(
                    "this cluster has an older copy of them, into which the newer ones must be imported")
            }
            return .leave("this cluster has its own \(SchemaTopic.name)")
        } catch let error as ClientError where error.code == .topicAuthorizationFailed {
            return .leave(denial)
        }
    }

    static let denial = "this user lacks permissions on \(SchemaTopic.name)"

    static func warning(_ reason: String) -> String { "the schemas stay behind, because \(reason)" }
}

extension SchemaLog {
    mutating func append(_ batch: BufferSlice) throws { try append(batches: batch.bytes) }
}

extension BackupContent {
    /// The chosen topics, and the schemas if there are any such topics.
    /// - Throws: if a name is not in the backup.
    func topics(in choice: TopicChoice) throws -> [Topic] {
        if choice.isEmpty { return topics }
        if let missing = choice.names.first(where: { name in !topics.contains { $0.name == name } }) {
            throw CommandFailure("the backup has no topic \(missing)")
        }
        guard topics.contains(where: { choice.includes($0.name) }) else { return [] }
        return topics.filter { choice.includes($0.name) || $0.hasOwnSchemas }
    }
}

extension BackupContent.Topic {
    /// Whether it is the topic of dmq's own registry, which goes along with any choice of topics.
    var hasOwnSchemas: Bool { settings.contains { SchemaTopic.isOwned(name, settings: [$0.name: $0.value]) } }
}

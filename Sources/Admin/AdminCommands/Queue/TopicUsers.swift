internal import Base
internal import ClusterTools
@_spi(Commands) internal import DMQClient
internal import KafkaProtocol
internal import RecordFormat
internal import Settings

/// Finds the groups and mirrors that use topics, apart from one queue.
struct TopicUsers {
    private let queue: String
    private let client: Client
    private var uses: NameDictionary<[String]> = [:]
    /// The missing permission that may hide some.
    private var denial: String?

    private var admin: Admin { Admin(client) }

    private static let namedCount = 3
    private static let denials: [ErrorCode?] = [
        .clusterAuthorizationFailed, .groupAuthorizationFailed, .topicAuthorizationFailed,
    ]

    /// - Throws: if a broker or a coordinator does not respond.
    init(of topics: [String], besides queue: String, _ client: Client) async throws {
        self.queue = queue
        self.client = client
        do {
            // First, because it is refused without Describe on the cluster, whereas the list of groups would
            // just be shorter.
            try await findMirrors(of: topics)
            try await findReaders(of: topics)
            try await findLetterWriters()
        } catch let error as ClientError where Self.denials.contains(error.code) {
            denial = error.refusalReason
        }
    }

    /// Why a topic must stay; nil if nothing else uses it.
    func objection(to topic: String) -> String? {
        guard let all = uses[topic] else { return denial.map { "its other users cannot be seen: \($0)" } }
        let rest = all.count > Self.namedCount ? ", and \(all.count - Self.namedCount) more" : ""
        return all.prefix(Self.namedCount).joined(separator: ", ") + rest
    }

    private mutating func findMirrors(of topics: [String]) async throws {
        for mirror in try await admin.manageMirror(ManageMirrorRequest()) {
            for topic in mirror.topics where topic.stage != MirrorStage.promoted.rawValue {
                uses[topic.name, default: []].append("mirror \(mirror.name) writes to it")
            }
        }
        for topic in topics {
            guard let cluster = try await admin.cluster(copying: topic) else { continue }
            uses[topic, default: []].append("a mirror of cluster \(cluster) reads it")
        }
    }

    private mutating func findReaders(of topics: [String]) async throws {
        let groups = try await admin.listGroups()
        try await AbsentCoordinators.refuse(
            admin, topic: AbsentCoordinators.ofGroups, "groups", groups.failures)
        try await refuseHiddenOutage()
        // The progress of a redrive is no reader: its queue counts, if that still exists.
        for group in groups.found
        where !group.id.utf8.elementsEqual(queue.utf8) && (group.isQueue || !group.isShareGroup) {
            for topic in NameSet(try await self.topics(of: group, among: topics)) {
                uses[topic, default: []].append("\(group.isQueue ? "queue" : "group") \(group.id) reads it")
            }
        }
    }

    /// For a user who may not see the coordinators, any broker that is down may be one.
    private func refuseHiddenOutage() async throws {
        let topic = AbsentCoordinators.ofGroups
        guard case .failure? = try await admin.describeTopics([topic])[topic],
            let broker = try await admin.describeCluster(includesFenced: true).brokers.first(
                where: \.isFenced)
        else { return }
        throw CommandFailure("broker \(broker.id) is down, and may have groups")
    }

    /// - Parameter wanted: other topics may be missing.
    private func topics(of group: GroupListing, among wanted: [String]) async throws -> [String] {
        if group.isShareGroup { return try await admin.shareGroupOffsets(of: group.id).keys.map(\.topic) }
        let committed = try await admin.groupOffsets(of: group.id).keys.map(\.topic)
        guard group.state != "Empty", group.protocolType == "consumer" || group.isStreamsGroup else {
            return committed
        }
        // Members may not have committed yet.
        guard let subscribed = try await admin.subscribedTopics(of: group.id, among: wanted) else {
            throw CommandFailure("the coordinator of group \(group.id) does not report subscriptions")
        }
        return committed + subscribed
    }

    /// A queue's settings may exist before its group.
    private mutating func findLetterWriters() async throws {
        for case .group(let group) in try await admin.listConfigResources()
        where !group.utf8.elementsEqual(queue.utf8) {
            let entries = try await admin.describeSettings(
                of: .group(group), names: [GroupSetting.deadLetterTopic.name])
            guard let topic = entries.first?.value else { continue }
            uses[topic, default: []].append("queue \(group) has its dead letters in it")
        }
    }
}

import Base
internal import ClusterTools
import DMQClient
import RecordFormat
internal import Settings

/// Quotas, permissions, group offsets and the settings for all brokers.
extension BackupContent {
    mutating func readClusterSettings(_ client: Client) async throws {
        let admin = Admin(sharingTimeoutOf: client)
        brokerSettings = Self.changed(try await admin.describeSettings(of: .broker(nil)))
        quotas = try await admin.describeQuotas().map {
            BackupContent.Quota(entity: $0.entity, values: $0.values)
        }
        do throws(ClientError) {
            access = try await admin.describeAccess()
        } catch {
            // Without an authorizer the entries cannot be read, which does not revoke those of the backup.
            if error.code != .securityDisabled { throw error }
        }
    }

    /// Settings that were changed for this resource itself. Passwords cannot be read.
    static func changed(_ settings: [ConfigEntry]) -> [BackupContent.ChangedSetting] {
        let sources = ["DYNAMIC_TOPIC_CONFIG", "DYNAMIC_DEFAULT_BROKER_CONFIG", "GROUP_CONFIG"]
        return settings.compactMap { entry in
            guard sources.contains(entry.source), let value = entry.value, !entry.isSensitive else {
                return nil
            }
            return BackupContent.ChangedSetting(name: entry.name, value: value)
        }.sorted { $0.name < $1.name }
    }

    /// The retention and cleanup policy that a topic has from its brokers.
    static func inherited(_ settings: [ConfigEntry]) -> [BackupContent.ChangedSetting] {
        settings.filter {
            TopicRetention.settingNames.contains($0.name) && $0.source != "DYNAMIC_TOPIC_CONFIG"
        }
        .compactMap { entry in entry.value.map { ChangedSetting(name: entry.name, value: $0) } }
        .sorted { $0.name < $1.name }
    }

    /// - Throws: if the backup has ACLs, and the cluster would serve its records to everyone.
    func requireAuthorizer(_ client: Client) async throws {
        guard let entry = access.first else { return }
        do throws(ClientError) {
            _ = try await Admin(sharingTimeoutOf: client).describeAccess(.init(principal: entry.principal))
        } catch {
            guard error.code == .securityDisabled else { throw error }
            throw CommandFailure(
                "nothing is restored: the backup has ACLs, and the brokers have no authorizer; set "
                    + "\(BrokerSettings.authorizer.name), or restore only the topics with --topic '*'")
        }
    }

    /// Adds quotas, permissions and settings for all brokers that the cluster does not have.
    /// - Parameter hasOtherTopics: whether the cluster has topics that are not from this backup.
    func restoreClusterSettings(
        to target: RestoreTarget, hasOtherTopics: Bool, _ client: Client, complain: (String) -> Void
    ) async throws {
        let admin = Admin(sharingTimeoutOf: client)
        let present = try await admin.describeQuotas()
        for quota in quotas {
            let known = present.first { $0.entity == quota.entity }?.values ?? [:]
            let missing = quota.values.filter { known[$0.key] == nil }
            if missing.isEmpty { continue }
            try await admin.alterQuotas(of: quota.entity, missing.mapValues { .some($0) })
        }
        if !access.isEmpty {
            for result in try await admin.createAccess(access) { try result.get() }
        }
        let changed = try await admin.describeSettings(of: .broker(nil))
            .filter { $0.source == "DYNAMIC_DEFAULT_BROKER_CONFIG" }.map(\.name)
        let minimum = RestoreTarget.minimumSetting
        var settings = brokerSettings.filter { !changed.contains($0.name) }
        for setting in settings where hasOtherTopics && target.wouldKeepLess(with: setting) {
            settings.removeAll { $0 == setting }
            complain(
                "\(setting.name) is not restored, because other topics of the cluster would lose records")
        }
        // Clusters with eligible leader replicas always store it, so it may be just a default,
        // and a lower value would weaken the topics that this cluster has already.
        if let wanted = brokerSettings.first(where: { $0.name == minimum })?.value,
            let present = target.minimumInSyncReplicas,
            present != wanted
        {
            if Int(wanted) ?? 0 < Int(present) ?? 0 { settings.removeAll { $0.name == minimum } }
            if !settings.contains(where: { $0.name == minimum }) {
                complain("\(minimum) of the cluster stays \(present); the backup has \(wanted)")
            }
        }
        if settings.isEmpty { return }
        do {
            try await admin.alterSettings(of: .broker(nil), settings.map { ($0.name, .set($0.value)) })
        } catch {
            guard error.code == .policyViolation else { throw error }
            complain("the defaults of the brokers are not restored: \(error)")
        }
    }
}

extension BackupContent.Commit {
    /// The offsets that these groups have in these topics.
    static func read(of groups: [GroupListing], in topics: Set<String>, _ client: Client) async throws
        -> [Self]
    {
        var commits: [Self] = []
        for group in groups {
            let offsets = try await Admin(sharingTimeoutOf: client).offsets(
                of: group.id, isShareGroup: group.isShareGroup)
            for partition in offsets.keys.inOrder() where topics.contains(partition.topic) {
                guard let found = offsets[partition] else { continue }
                commits.append(
                    Self(
                        group: group.id, partition: partition, offset: found.offset, metadata: found.metadata,
                        isShared: group.isShareGroup))
            }
        }
        return commits
    }
}

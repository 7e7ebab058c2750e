internal import ClusterMetadata
internal import KafkaProtocol
package import LogStorage
package import RaftController
internal import RecordFormat
package import Settings
internal import SystemIO

/// The settings of the controller.
extension BrokerConfiguration {
    package var controller: ControllerConfiguration {
        var result = ControllerConfiguration(nodeID: nodeID, policy: Self.policy(settings))
        result.initialFeatures = initialFeatures
        result.snapshotByteCount = settings[BrokerSettings.snapshotBytes]
        let age = settings[BrokerSettings.snapshotMilliseconds]
        result.snapshotMilliseconds = age == 0 ? .max : age
        result.voters = voters.map {
            KRaftVoter(
                id: $0.nodeID, directoryID: .unassigned,
                endpoints: [
                    KRaftVoter.Endpoint(
                        name: controllerListenerName, host: $0.address.host, port: $0.address.port)
                ], supportedVersions: 0...1)
        }
        result.listenerName = controllerListenerName
        result.rejoinsWithNewDisk = roles.contains(.controller)
        result.bootstrapNodes = knownControllers.indices.map { Self.knownControllerID($0) }
        result.times.fetch = Int64(settings[BrokerSettings.quorumFetchMilliseconds])
        result.times.election = Int64(settings[BrokerSettings.quorumElectionMilliseconds])
        result.times.electionBackoff =
            Int64(settings[BrokerSettings.quorumElectionBackoffMilliseconds])
        result.times.request = Int64(settings[BrokerSettings.quorumRequestMilliseconds])
        result.times.retryBackoff = Int64(settings[BrokerSettings.quorumRetryMilliseconds])
        return result
    }

    /// Of a new cluster; nil unless the settings name them.
    var initialFeatures: InitialFeatures? {
        guard settings.isSet(BrokerSettings.initialFeatures) else { return nil }
        return switch settings[BrokerSettings.initialFeatures] {
        case .kafka42: .kafka42
        case .kafka40: .kafka40
        case .kafka39: .kafka39
        }
    }

    /// Of the metadata log.
    package var metadataLog: LogConfiguration {
        var result = MetadataLog.settings
        result.segmentByteCount = settings[BrokerSettings.metadataSegmentBytes]
        result.segmentMilliseconds = settings[BrokerSettings.metadataSegmentMilliseconds]
        return result
    }

    var metadataRetention: MetadataRetention {
        MetadataRetention(
            byteCount: settings[BrokerSettings.metadataRetentionBytes],
            milliseconds: settings[BrokerSettings.metadataRetentionMilliseconds])
    }

    /// The limit of brokers for which the metadata have none.
    package static func partitionLimit(_ settings: SettingValues) -> Int {
        let shared = settings.replacing(.thisBroker, with: [:]).values
        return shared.replacing(.allBrokers, with: [:]).values[BrokerSettings.maximumBrokerPartitions]
    }

    /// The rules that the controller decides commands by.
    static func policy(_ settings: SettingValues) -> CommandPolicy {
        var policy = CommandPolicy(rules: rules(settings))
        policy.defaultPartitionCount = Int32(clamping: settings[BrokerSettings.partitionCount])
        let factor = settings[BrokerSettings.replicationFactor]
        policy.defaultReplicationFactor = factor > 0 ? Int16(clamping: factor) : nil
        policy.partitionLimit = partitionLimit(settings)
        policy.allowsDeletion = settings[BrokerSettings.deleteTopics]
        policy.graceMilliseconds = { name, image in
            // Brokers create these again, and need their names for that.
            let isNeeded =
                InternalTopic(name: name) != nil || name == SchemaTopic.name
                || name == settings[BrokerSettings.auditTopic] ?? ""
            return isNeeded ? 0 : BrokerDefaults.graceMilliseconds(of: name, image, own: settings)
        }
        policy.allowsUncleanLeaders = settings[TopicSettings.uncleanLeaderElection]
        policy.acknowledgesOnlySynced = settings[TopicSettings.durability] == .synced
        // The controller reads the value for all brokers from the metadata, and needs the one below it.
        policy.minimumInSyncReplicas =
            settings.replacing(.allBrokers, with: [:]).values[TopicSettings.minimumInSyncReplicas]
        return policy
    }

    /// Gives the controller, which does not know the table of settings, access to it.
    private static func rules(_ settings: SettingValues) -> ConfigurationRules {
        var rules = ConfigurationRules(
            problem: { resource, values in
                do throws(SettingError) {
                    switch resource.type {
                    case .topic:
                        _ = try TopicSettingValues.check(
                            values.map { (key: $0.key, value: $0.value) }, broker: settings)
                    case .broker:
                        let rules = BrokerSettings.topicRules.name
                        if !resource.name.isEmpty, values[rules] != nil {
                            return "\(rules) cannot be set for one broker; set it for all brokers"
                        }
                        _ = try settings.check(
                            stored: values.map { (key: $0.key, value: $0.value) },
                            for: resource.name.isEmpty ? .allBrokers : .thisBroker)
                    case .group: try GroupSetting.check(values, broker: settings)
                    case .clientMetrics: _ = try MetricsSubscription(values)
                    default: break
                    }
                    return nil
                } catch {
                    return "\(error)"
                }
            },
            isList: { type, name in
                if type == .clientMetrics { return ClientMetricsSettings.descriptor(name)?.type == .list }
                return SettingTable.descriptor(name, type == .topic ? .topic : .broker)?.type == .list
            },
            defaultValue: { type, name in
                type == .topic
                    ? TopicSettingValues(broker: settings, own: [:], replicationFactor: 1).text(name)
                    : settings.text(name)
            })
        rules.normalized = { type, name, value in
            type.settingScope.map { SettingTable.normalized(name, value, $0) } ?? value
        }
        rules.firstLoss = { old, new in
            let losses = zip(policies(old, settings), policies(new, settings)).map { $1.loss(since: $0) }
            for case (let index, let harm?) in losses.enumerated() { return (index, harm) }
            return nil
        }
        rules.topicRules = { TopicJudge.check($0, $1, own: settings) }
        rules.registeredFeatures = { BrokerDefaults.features($0, after: $1) }
        rules.obstacleToBroker = { id, features, image in
            guard AuthorizerCheck.lacksKey(features) else { return nil }
            return AuthorizerCheck.obstacle(for: id, isStarting: true, image)
        }
        rules.obstacleToAccessEntries = { AuthorizerCheck.obstacleToEntries($0) }
        return rules
    }

    private static func policies(_ layers: SettingLayers, _ settings: SettingValues) -> [RemovalPolicy] {
        let broker = BrokerDefaults.values(stored: layers.stored, features: layers.features, own: settings)
        return layers.topics.map {
            RemovalPolicy(TopicSettingValues(broker: broker, own: $0, replicationFactor: 1))
        }
    }
}

extension ConfigurationResourceType {
    /// Nil for resources whose settings are not in the `SettingTable`.
    package var settingScope: SettingScope? { self == .topic ? .topic : self == .broker ? .broker : nil }
}

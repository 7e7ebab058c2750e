import Base
import ClusterMetadata
internal import ClusterTools
import DMQClient

/// What a client can find out about a cluster that is to move to dmq.
struct KafkaSurvey {
    struct Broker {
        let id: Int32
        /// The settings that are set. Kafka hides the values of secrets, and of keys that it does not know.
        var settings: [String: String?] = [:]
        /// The values of all other settings.
        var defaults: [String: String] = [:]
        /// The names of the settings that were changed at run time, and so are not in its file.
        var dynamicNames: [String] = []

        var runsKafka: Bool { !defaults.keys.contains { $0.hasPrefix("dmq.") } }

        func value(_ name: String) -> String? { settings[name] ?? defaults[name] }
    }

    struct Topic {
        let name: String
        /// Only those that the topic sets itself.
        var settings: [String: String] = [:]
        /// The fewest of any partition.
        var replicaCount = 3
        var minimumInSync = 1
        var isInSync = true
    }

    var clusterID = ""
    /// The levels of the features that are on.
    var features: [String: Int16] = [:]
    var brokers: [Broker] = []
    /// The active controller comes last.
    var voters: [Int32] = []
    var laggingVoters: [Int32] = []
    /// Also true if that cannot be ruled out because Kafka runs a broker.
    var hasKafkaControllers = true
    var topics: [Topic] = []
    var groups: [(id: String, type: String)] = []
    /// The reasons why parts of the cluster could not be inspected.
    var gaps: [String] = []

    var kafkaBrokers: [Broker] { brokers.filter(\.runsKafka) }
    var hasKafka: Bool { hasKafkaControllers || !kafkaBrokers.isEmpty }
    /// Nil for a cluster with ZooKeeper.
    var metadataVersion: Int16? { features[MetadataVersion.featureName] }
}

extension KafkaSurvey {
    /// A voter that has not caught up with the leader for so long cannot stand in for another.
    private static let longestLagMilliseconds: Int64 = 2_000

    /// Sends only requests that describe or list.
    init(_ admin: Admin) async throws {
        self.init()
        let cluster = try await admin.describeCluster()
        clusterID = cluster.clusterID
        for broker in cluster.brokers {
            do { try await readBroker(broker.id, admin) } catch { gaps.append("\(error)") }
        }
        // Only Kafka's brokers name the features that dmq does not know.
        let source = kafkaBrokers.first.map { admin.asking(broker: $0.id) } ?? admin
        do { try await readQuorum(source) } catch { gaps.append("\(error)") }
        for (_, topic) in try await admin.describeTopics().sorted(by: { $0.key < $1.key }) {
            do { try await readTopic(try topic.get(), source) } catch {
                let isDeleted = (error as? ClientError)?.code == .unknownTopicOrPartition
                if !isDeleted { gaps.append("\(error)") }
            }
        }
        let listed = try await admin.listGroups()
        groups = listed.found.map { (id: $0.id, type: $0.type.lowercased()) }
        gaps += listed.failures.map { "\($0.error)" }
    }

    private mutating func readBroker(_ id: Int32, _ admin: Admin) async throws {
        var broker = Broker(id: id)
        for entry in try await admin.describeSettings(of: .broker(id)) {
            if entry.isDefault {
                broker.defaults[entry.name] = entry.value
            } else {
                broker.settings.updateValue(entry.value, forKey: entry.name)
                if entry.source.hasPrefix("DYNAMIC_") { broker.dynamicNames.append(entry.name) }
            }
        }
        brokers.append(broker)
    }

    private mutating func readQuorum(_ admin: Admin) async throws {
        for feature in try await admin.describeFeatures() where feature.level > 0 {
            features[feature.name] = feature.level
        }
        if metadataVersion == nil { return }
        let quorum = try await admin.describeQuorum()
        voters = quorum.voters.map(\.id).filter { $0 != quorum.leaderID } + [quorum.leaderID]
        let now = quorum.voters.compactMap(\.lastCaughtUpTimestamp).max() ?? 0
        for voter in quorum.voters where voter.id != quorum.leaderID {
            guard let last = voter.lastCaughtUpTimestamp, now - last <= Self.longestLagMilliseconds else {
                laggingVoters.append(voter.id)
                continue
            }
        }
        // Clients cannot reach the controllers. But the balancer answers only when dmq runs all of them.
        do throws(ClientError) {
            _ = try await admin.describeBalance(moveLimit: 0)
            hasKafkaControllers = false
        } catch {
            if !error.isMissingBalancer { throw error }
        }
    }

    private mutating func readTopic(_ described: TopicDescription, _ admin: Admin) async throws {
        var topic = Topic(name: described.name)
        topic.replicaCount = described.partitions.map(\.replicas.count).min() ?? 0
        topic.isInSync = described.partitions.allSatisfy {
            $0.leader != nil && $0.inSyncReplicas.count == $0.replicas.count
        }
        for entry in try await admin.describeSettings(of: .topic(topic.name)) {
            if entry.source == "DYNAMIC_TOPIC_CONFIG" { topic.settings[entry.name] = entry.value }
            if entry.name == "min.insync.replicas" { topic.minimumInSync = Int(entry.value ?? "") ?? 1 }
        }
        topics.append(topic)
    }
}

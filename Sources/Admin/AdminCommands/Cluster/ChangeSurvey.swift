import Base
internal import ClusterMetadata
internal import ClusterRules
internal import ClusterTools
internal import CommandSupport
@_spi(Commands) import DMQClient
internal import KafkaProtocol
import RecordFormat
internal import Settings

/// Asks a cluster for the facts with which `ChangeCheck` judges a change.
struct ChangeSurvey {
    private let admin: Admin

    /// Topics whose throttled replicas are looked up, one after the other.
    private static let throttledTopicLimit = 200
    /// A broker that hangs must leave time to ask the others.
    private static let brokerMilliseconds: Int64 = 3_000

    init(_ admin: Admin) { self.admin = admin }

    // MARK: The quorum

    /// The voters, and the nodes that are missing.
    /// - Returns: also the quorum; nil if it has lost its majority, and so cannot be described. And
    ///   whether a broker has probed the nodes.
    func quorum(of cluster: ClusterDescription) async throws -> (
        facts: ChangeFacts, quorum: QuorumDescription?, isProbed: Bool
    ) {
        var facts = ChangeFacts()
        let addresses = cluster.brokers.filter { !$0.isFenced && $0.endpoint.port != 0 }.map(\.endpoint)
        let contacts = try await admin.contacts(at: addresses, until: { $0.node == $0.leader })
        if Finding.ofMajority(contacts) != nil, let contact = contacts.first(where: \.lacksMajority) {
            (facts.voters, facts.missingVoters) = (contact.voters, Set(contact.unreachable))
            return (facts, nil, true)
        }
        let quorum = try await admin.describeQuorum()
        func member(_ replica: QuorumDescription.Replica) -> ChangeFacts.Member {
            ChangeFacts.Member(
                replica.id, lastCaughtUp: replica.lastCaughtUpTimestamp,
                hasCommittedRecords: replica.logEndOffset.map { $0 >= quorum.highWatermark } ?? false)
        }
        // A node that is cut off reaches none of the others, so the leader's view is preferred.
        let contact =
            contacts.first { $0.node == quorum.leaderID }
            ?? contacts.first { $0.peers[quorum.leaderID] == .answered }
        facts.setQuorum(
            leader: quorum.leaderID, voters: quorum.voters.map(member),
            observers: quorum.observers.map(member), contact: contact)
        return (facts, quorum, contact != nil)
    }

    /// Checks the removal of a voter.
    /// - Throws: if the quorum would have no majority afterwards.
    func requireRemoval(ofVoter id: Int32, adding added: Int32? = nil) async throws -> ChangeCheck {
        // A new leader knows its followers some moments after the election.
        let check = try await ClusterCommand.repeated(for: .seconds(1)) {
            () async throws -> (ChangeCheck, Bool) in
            let facts = try await quorum(of: try await admin.describeCluster()).facts
            let check = ChangeCheck(.removeVoter(id, adding: added), facts)
            return (check, check.refusal == nil || facts.missingVoters.isSubset(of: facts.unreachable))
        }
        try check.require()
        return check
    }

    // MARK: Brokers

    /// Checks a stop of nodes.
    /// - Throws: if any fact is missing. An answer without it could be a wrong yes.
    func checkStop(of ids: [Int32]) async throws -> ChangeCheck {
        let cluster = try await admin.describeCluster(includesFenced: true)
        let found = try await quorum(of: cluster)
        var facts = found.facts
        guard let observers = found.quorum?.observers else { return ChangeCheck(.stop(ids), facts) }
        let known = cluster.brokers.map(\.id) + facts.voters + observers.map(\.id)
        if let unknown = ids.first(where: { !known.contains($0) }) {
            throw CommandFailure("there is no node \(unknown); dmq broker list shows the brokers")
        }
        if !found.isProbed {
            let silent = await silentBrokers(of: cluster)
            facts.missingVoters.formUnion(silent)
            facts.unreachable = Set(silent + cluster.brokers.filter(\.isFenced).map(\.id))
        }
        let topics = try await admin.describeTopicsAtController().values.map { try $0.get() }
        let running = cluster.brokers.filter {
            ids.contains($0.id) && !$0.isFenced && !facts.unreachable.contains($0.id)
        }
        try await requireVisibleTopics(on: running.map(\.id), among: topics)
        let affected = topics.filter { topic in
            topic.partitions.contains { $0.leader != nil && $0.replicas.contains(where: ids.contains) }
        }
        facts.partitions = try await partitionsWithMinimum(of: affected)
        return ChangeCheck(.stop(ids), facts)
    }

    /// The brokers that do not answer this command. Kafka lists a dead one as in sync until its session ends.
    private func silentBrokers(of cluster: ClusterDescription) async -> [Int32] {
        let online = cluster.brokers.filter { !$0.isFenced }.map(\.id)
        let answers = await admin.within(milliseconds: Self.brokerMilliseconds).send(
            APIVersionsRequest(), toEachOf: online, versions: 0...2, errorCode: { $0.errorCode })
        var silent: [Int32] = []
        for case (let broker, .failure) in answers { silent.append(broker) }
        return silent
    }

    /// The list of topics silently lacks those that the user may not describe. Log directories name them.
    private func requireVisibleTopics(on brokers: [Int32], among topics: [TopicDescription]) async throws {
        var unlisted: NameSet = []
        for broker in brokers {
            let directories = try await admin.describeLogDirectories(broker: broker).found
            unlisted.formUnion(directories.flatMap(\.replicas).map(\.partition.topic))
        }
        unlisted.subtract(topics.map(\.name) + [InternalTopic.clusterMetadata.name])
        if unlisted.isEmpty { return }
        // Others are deleted, or were created a moment ago.
        for case .failure(let error) in try await admin.describeTopics(unlisted.sorted()).values
        where error.code == .topicAuthorizationFailed {
            throw CommandFailure(
                "you may not describe all topics on \(brokerList(brokers)); ask an administrator to run "
                    + "dmq acl add USER describe 'topic:*'")
        }
    }

    private func partitionsWithMinimum(of topics: [TopicDescription]) async throws -> [ChangeFacts.Partition]
    {
        var addingCounts: [TopicPartition: Int] = [:]
        for move in try await admin.listReassignments() { addingCounts[move.partition] = move.adding.count }
        let reports = await admin.within(milliseconds: Self.brokerMilliseconds).describeReplication(
            of: topics)
        var partitions: [ChangeFacts.Partition] = []
        for topic in topics.sorted(by: { $0.name < $1.name }) {
            var configured: Int?
            for partition in topic.partitions {
                let place = TopicPartition(topic: topic.name, partition: partition.partition)
                let addingCount = addingCounts[place] ?? 0
                var needed = reports[place]?.neededInSyncReplicas ?? 1
                // Kafka's leaders do not tell, and neither do those that hang.
                if reports[place] == nil, partition.leader != nil, partition.replicas.count > 1 {
                    let minimum =
                        if let configured { configured } else { try await configuredMinimum(of: topic.name) }
                    configured = minimum
                    needed = PartitionImage.minimumInSyncReplicas(
                        minimum, replicas: partition.replicas.count, adding: addingCount)
                }
                partitions.append(Self.fact(place, partition, addingCount: addingCount, neededCount: needed))
            }
        }
        return partitions
    }

    private func configuredMinimum(of topic: String) async throws -> Int {
        let name = TopicSettings.minimumInSyncReplicas.name
        let entries: [ConfigEntry]
        do throws(ClientError) {
            entries = try await admin.describeSettings(of: .topic(topic), names: [name])
        } catch {
            // The topic was deleted, or created, a moment ago.
            if error.code == .unknownTopicOrPartition { return 1 }
            throw error
        }
        guard let minimum = entries.minimumInSyncReplicas else {
            throw CommandFailure("topic \(topic) does not tell its \(name)")
        }
        return minimum
    }

    private static func fact(
        _ place: TopicPartition, _ partition: PartitionDescription, addingCount: Int = 0, neededCount: Int = 1
    ) -> ChangeFacts.Partition {
        ChangeFacts.Partition(
            place, replicas: partition.replicas, inSync: partition.inSyncReplicas,
            incomplete: partition.incompleteReplicas, hasLeader: partition.leader != nil,
            addingCount: addingCount, neededCount: neededCount)
    }

    /// The partitions that the user may see.
    private func partitions() async throws -> [ChangeFacts.Partition] {
        let topics = try await admin.describeTopicsAtController().values.compactMap { try? $0.get() }
        return topics.sorted { $0.name < $1.name }.flatMap { topic in
            topic.partitions.map { Self.fact(TopicPartition(topic: topic.name, partition: $0.partition), $0) }
        }
    }

    func checkUnregistration(of id: Int32) async throws -> ChangeCheck {
        var facts = ChangeFacts()
        facts.partitions = try await partitions()
        // The voters matter only for a warning, and need another permission than the change.
        facts.voters = (try? await admin.describeQuorum())?.voters.map(\.id) ?? []
        return ChangeCheck(.unregister(id), facts)
    }

    func checkCordons(of ids: [Int32]) async throws -> ChangeCheck {
        var facts = ChangeFacts()
        let brokers = try await admin.describeCluster().brokers
        let cordoned = await Cordon.brokers(
            among: brokers, admin.within(milliseconds: Self.brokerMilliseconds))
        facts.openBrokers = Set(Cordon.openRacks(brokers, cordoned: cordoned).keys)
        facts.partitions = try await partitions()
        return ChangeCheck(.cordon(ids), facts)
    }

    func check(_ drain: BrokerDrain) async -> ChangeCheck {
        var facts = ChangeFacts()
        facts.throttle = await throttle(of: NameSet(drain.plan.targets.keys.map(\.topic)).sorted())
        let quick = admin.within(milliseconds: Self.brokerMilliseconds)
        let folders = drain.isOnline ? try? await SetAsideFolder.all(of: drain.broker, quick) : nil
        for folder in folders ?? [] where folder.entry.isLoss && folder.stage != .restored {
            facts.unrestoredCount += max(folder.entry.recordCount, 0)
        }
        return ChangeCheck(.drain(drain.plan, awaitedBrokers: drain.awaitedBrokers), facts)
    }

    // MARK: Topics

    /// Checks new replicas or settings of topics. Topics that cannot be described are left to the controller.
    /// - Parameter replicaCount: nil if it stays.
    func checkTopics(
        _ names: [String], replicaCount: Int?, _ changes: [(name: String, change: ConfigChange)]
    ) async -> [(topic: String, check: ChangeCheck)] {
        let (minimum, protection) = (TopicSettings.minimumInSyncReplicas.name, TopicProtection.setting)
        let changes = changes.filter { $0.name == minimum || $0.name == protection }
        guard replicaCount != nil || !changes.isEmpty, let topics = try? await admin.describeTopics(names)
        else { return [] }
        var facts = await brokerFacts()
        if replicaCount != nil { facts.throttle = await throttle(of: names) }
        var checks: [(topic: String, check: ChangeCheck)] = []
        for name in names {
            // Partitions that are moving have more.
            guard let count = (try? topics[name]?.get())?.partitions.map(\.replicas.count).min() else {
                continue
            }
            let entries = try? await admin.describeSettings(of: .topic(name), names: [minimum, protection])
            var settings: [String: String] = [:]
            for entry in entries ?? [] { settings[entry.name] = entry.value }
            let old = Self.layout(count, settings)
            for (setting, change) in changes {
                if case .set(let value) = change {
                    settings[setting] = value
                } else {
                    settings[setting] = nil
                }
            }
            let new = Self.layout(replicaCount ?? count, settings)
            checks.append((name, ChangeCheck(.topic(name, from: old, to: new), facts)))
        }
        return checks
    }

    /// Checks a new topic with the settings that the user has given.
    func checkNewTopic(_ name: String, replicaCount: Int, _ settings: [String: String]) async -> ChangeCheck {
        let layout = Self.layout(replicaCount, settings)
        let facts = layout.isProtected ? await brokerFacts() : ChangeFacts()
        return ChangeCheck(.topic(name, from: nil, to: layout), facts)
    }

    private static func layout(_ replicaCount: Int, _ settings: [String: String]) -> TopicLayout {
        TopicLayout(
            replicaCount: replicaCount,
            minimumInSync: settings[TopicSettings.minimumInSyncReplicas.name].flatMap { Int($0) },
            isProtected: TopicProtection.isOn(in: settings))
    }

    private func brokerFacts() async -> ChangeFacts {
        var facts = ChangeFacts()
        facts.brokers = Set((try? await admin.describeCluster(includesFenced: true))?.brokers.map(\.id) ?? [])
        return facts
    }

    /// The lowest rate of any broker, if one of the topics has throttled replicas.
    private func throttle(of topics: [String]) async -> Int64? {
        guard !topics.isEmpty, let brokers = try? await admin.describeCluster().brokers.map(\.id) else {
            return nil
        }
        let brief = admin.within(milliseconds: Self.brokerMilliseconds)
        var lowest = Int64.max
        for name in ChangeCheck.throttleSettings {
            for text in await brief.values(of: name, atBrokers: brokers).values {
                lowest = min(lowest, Int64(text) ?? .max)
            }
        }
        if lowest == .max { return nil }
        let lists = [
            TopicSettings.leaderThrottledReplicas.name, TopicSettings.followerThrottledReplicas.name,
        ]
        for topic in topics.prefix(Self.throttledTopicLimit) {
            let entries = (try? await admin.describeSettings(of: .topic(topic), names: lists)) ?? []
            if entries.contains(where: { $0.value?.isEmpty == false }) { return lowest }
        }
        return nil
    }
}

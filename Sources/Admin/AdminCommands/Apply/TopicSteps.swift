internal import Base
internal import ClusterDefinition
internal import ClusterRules
internal import ClusterTools
@_spi(Commands) internal import DMQClient
internal import KafkaProtocol

/// The requests that create and change the topics of a plan. A validation sends the same ones.
struct TopicSteps {
    /// Keeps each request far below the 10,000 records that a controller writes for one.
    private static let recordsPerRequest = 1_000

    let plan: Plan
    let client: Client
    /// Whether any topic of the same name will do.
    let onlyCreates: Bool

    private var admin: Admin { Admin(client) }

    private typealias Refusal = (topic: String, error: any Error)

    /// The changed topics in groups with the same new replicas and settings, which can be checked together.
    var alikeChanges: [[Plan.TopicChange]] {
        NameDictionary(grouping: plan.topics) {
            "\($0.replicas?.new ?? 0) \($0.settings.map { "\($0.name) \($0.change)" })"
        }
        .sorted { $0.key < $1.key }.map(\.value)
    }

    /// Partitions are added before replicas move, because new ones would copy the number during the move.
    /// - Returns: the refusals, each with its line.
    func run(onlyValidates: Bool, ignoresPolicies: Bool = false) async throws -> [String] {
        let creation = try await create(onlyValidates)
        var refusals = creation.refusals
        refusals += try await addPartitions(onlyValidates)
        refusals += try await changeReplicas(onlyValidates)
        let changed = plan.topics.filter { !$0.settings.isEmpty }
        for batch in Self.batches(changed, records: { $0.settings.count }) {
            let changes = batch.map { ($0.topic.name, $0.settings.changes) }
            refusals += try await admin.alterSettings(ofTopics: changes, onlyValidates: onlyValidates)
                .map { ($0.topic, $0.error) }
        }
        if ignoresPolicies { refusals.removeAll { ($0.error as? ClientError)?.code == .policyViolation } }
        // The controller validates under its old limit, which does not count if the file replaces it.
        let setsLimit = plan.settings.contains { $0.name == PartitionCapacity.setting }
        if onlyValidates, setsLimit {
            refusals.removeAll { "\($0.error)".contains(PartitionCapacity.setting) }
        }
        let growingCount = plan.topics.count { $0.partitions != nil || $0.replicas != nil }
        guard onlyValidates, refusals.isEmpty, setsLimit || creation.requestCount + growingCount > 1 else {
            return texts(refusals)
        }
        let problem = try await PartitionCapacity.problem(
            of: plan, newTopicReplicas: creation.replicaCount, admin)
        return problem.map { [$0] } ?? []
    }

    private func texts(_ refusals: [Refusal]) -> [String] {
        let all = plan.newTopics + plan.topics.map(\.topic)
        let definitions = NameDictionary(all.map { ($0.name, $0) }) { first, _ in first }
        return refusals.map {
            let topic = definitions[$0.topic]
            let reason = CommandFailure(
                "topic \($0.topic): \(($0.error as? ClientError)?.refusalReason ?? "\($0.error)")")
            return PlanCheck.text(reason, topic?.origin, topic?.settings.map { ($0.name, $0.origin) } ?? [])
        }
    }

    static func batches<Item>(_ items: [Item], records: (Item) -> Int) -> [[Item]] {
        items.portions(ofAtMost: recordsPerRequest, weight: records)
    }

    private func create(_ onlyValidates: Bool) async throws
        -> (refusals: [Refusal], replicaCount: Int, requestCount: Int)
    {
        var (refusals, existing, replicaCount) = ([Refusal](), [String](), 0)
        // The brokers' default is not known here, and is rarely larger.
        let usualPartitions = 10
        let batches = Self.batches(plan.newTopics) {
            1 + ($0.partitions ?? usualPartitions) + $0.settings.count
        }
        for batch in batches {
            let results = try await MutationQuota.waiting(batch, topic: \.name, client) {
                try await admin.createTopics($0.map(\.newTopic), onlyValidates: onlyValidates)
            }
            for topic in batch {
                switch results[topic.name] {
                case .success(let created)?:
                    replicaCount += Int(created.partitions) * Int(created.replicationFactor)
                // Another node may apply the same file at this moment.
                case .failure(let error)? where error.code == .topicAlreadyExists: existing.append(topic.name)
                case .failure(let error)?:
                    refusals.append((topic.name, error))
                    replicaCount += (topic.partitions ?? 1) * (topic.replicas ?? 1)
                case nil:
                    refusals.append((topic.name, CommandFailure("the response does not name the topic")))
                }
            }
        }
        return (refusals + (try await hidden(existing)), replicaCount, batches.count)
    }

    /// The permission to create a topic does not include that to describe it.
    private func hidden(_ existing: [String]) async throws -> [Refusal] {
        if existing.isEmpty || onlyCreates { return [] }
        let results = try await admin.describeTopics(existing)
        return existing.compactMap { name -> Refusal? in
            guard case .failure(let error)? = results[name], error.code == .topicAuthorizationFailed else {
                return nil
            }
            return (
                name,
                CommandFailure("it exists, and cannot be compared without the permission to describe it")
            )
        }
    }

    private func addPartitions(_ onlyValidates: Bool) async throws -> [Refusal] {
        var refusals: [Refusal] = []
        let growing = plan.topics.compactMap { change in
            change.partitions.map { (name: change.topic.name, counts: $0) }
        }
        for batch in Self.batches(growing, records: { $0.counts.new - $0.counts.old }) {
            let results = try await MutationQuota.waiting(batch, topic: { $0.name }, client) { rest in
                let counts = Dictionary(uniqueKeysWithValues: rest.map { ($0.name, Int32($0.counts.new)) })
                return try await admin.createPartitions(counts, onlyValidates: onlyValidates)
            }
            for (name, counts) in batch {
                guard case .failure(let error)? = results[name] else { continue }
                // The request was repeated, or another run was faster.
                let found = try? await admin.describeTopicsAtController([name])[name]?.get()
                if found?.partitions.count != counts.new { refusals.append((name, error)) }
            }
        }
        return refusals
    }

    private func changeReplicas(_ onlyValidates: Bool) async throws -> [Refusal] {
        var refusals: [Refusal] = []
        for group in alikeChanges {
            let (names, changes) = (group.map(\.topic.name), group[0].settings.changes)
            let count = group[0].replicas?.new
            for (name, check) in onlyValidates
                ? await ChangeSurvey(admin).checkTopics(names, replicaCount: count, changes) : []
            {
                if let refusal = check.refusal { refusals.append((name, CommandFailure("\(refusal)"))) }
            }
            guard let count else { continue }
            let failures = try await ReplicaCount.change(
                to: count, of: names, before: changes, admin, isDryRun: onlyValidates)
            refusals += failures.sorted { $0.key < $1.key }.map { ($0.key, $0.value) }
        }
        return refusals
    }
}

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
    let admin: Admin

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
        var refusals = try await create(onlyValidates)
        refusals += try await addPartitions(onlyValidates)
        refusals += try await changeReplicas(onlyValidates)
        let changed = plan.topics.filter { !$0.settings.isEmpty }
        for batch in Self.batches(changed, records: { $0.settings.count }) {
            let changes = batch.map { ($0.topic.name, $0.settings.changes) }
            refusals += try await admin.alterSettings(ofTopics: changes, onlyValidates: onlyValidates)
                .map { ($0.topic, $0.error) }
        }
        let all = plan.newTopics + plan.topics.map(\.topic)
        let definitions = NameDictionary(all.map { ($0.name, $0) }) { first, _ in first }
        return refusals.filter { !ignoresPolicies || ($0.error as? ClientError)?.code != .policyViolation }
            .map {
                let topic = definitions[$0.topic]
                let reason = CommandFailure(
                    "topic \($0.topic): \(($0.error as? ClientError)?.refusalReason ?? "\($0.error)")")
                return PlanCheck.text(
                    reason, topic?.origin, topic?.settings.map { ($0.name, $0.origin) } ?? [])
            }
    }

    static func batches<Item>(_ items: [Item], records: (Item) -> Int) -> [[Item]] {
        items.portions(ofAtMost: recordsPerRequest, weight: records)
    }

    private func create(_ onlyValidates: Bool) async throws -> [Refusal] {
        var refusals: [Refusal] = []
        // The brokers' default is not known here, and is rarely larger.
        let usualPartitions = 10
        for batch in Self.batches(
            plan.newTopics, records: { 1 + ($0.partitions ?? usualPartitions) + $0.settings.count })
        {
            let results = try await admin.createTopics(batch.map(\.newTopic), onlyValidates: onlyValidates)
            for topic in batch {
                // Another node may apply the same file at this moment.
                guard case .failure(let error)? = results[topic.name], error.code != .topicAlreadyExists
                else { continue }
                refusals.append((topic.name, error))
            }
        }
        return refusals
    }

    private func addPartitions(_ onlyValidates: Bool) async throws -> [Refusal] {
        var refusals: [Refusal] = []
        let growing = plan.topics.compactMap { change in
            change.partitions.map { (name: change.topic.name, counts: $0) }
        }
        for batch in Self.batches(growing, records: { $0.counts.new - $0.counts.old }) {
            let counts = Dictionary(uniqueKeysWithValues: batch.map { ($0.name, Int32($0.counts.new)) })
            let results = try await admin.createPartitions(counts, onlyValidates: onlyValidates)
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

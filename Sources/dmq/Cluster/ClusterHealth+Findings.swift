import Base
internal import ClusterRules
import DMQClient
import RecordFormat

/// The part of health whose words the REST interface shares.
extension ClusterHealth.Report {
    /// Topics whose possible leaders are looked up, one after the other.
    private static let leaderlessTopicLimit = 200

    var findings: [Finding] {
        var registered = Set(cluster.brokers.map(\.id))
        if !listsFencedBrokers { registered.formUnion(topics.lazy.flatMap(\.partitions).flatMap(\.replicas)) }
        var found: [Finding?] = survey(registered).findings()
        found.append(Finding.ofVoters(count: quorum?.voters.count ?? 0))
        for broker in balance?.brokers ?? [] where registered.contains(broker.id) {
            found.append(
                Finding.ofBroker(
                    broker.id, state: broker.state.rawValue, detail: broker.detail,
                    replicaCount: broker.replicaCount))
        }
        found += (balance?.blockers ?? []).map {
            Finding.ofBlocker(cause: $0.cause, reason: $0.reason, message: $0.message, remedy: $0.remedy)
        }
        return found.compactMap { $0 }
    }

    private func survey(_ registered: Set<Int32>) -> ReplicaSurvey {
        var survey = ReplicaSurvey(
            registered: registered, online: Set(cluster.brokers.filter { !$0.isFenced }.map(\.id)))
        let withFailedDisks = Set(directories.filter { $0.fault != nil }.map(\.broker))
        let held = Dictionary(grouping: directories.filter { $0.fault == nil }, by: \.broker)
            .filter { withFailedDisks.contains($0.key) }
            .mapValues { Set($0.flatMap(\.replicas).map(\.partition)) }
        for topic in topics.sorted(by: { $0.name < $1.name }) {
            for partition in topic.partitions {
                survey.count(partition.replicas)
                let place = TopicPartition(topic: topic.name, partition: partition.partition)
                guard partition.leader == nil, let known = candidates[place] else { continue }
                survey.addLeaderless(
                    place, replicas: partition.replicas,
                    complete: known.inSyncReplicas + known.eligibleReplicas,
                    lastLeaders: known.lastKnownEligibleReplicas,
                    failed: partition.replicas.filter {
                        withFailedDisks.contains($0) && held[$0]?.contains(place) != true
                    })
            }
        }
        return survey
    }

    /// Kafka before 4.0 leaves fenced brokers out, so that they would look unregistered.
    private var listsFencedBrokers: Bool { balance != nil || cluster.brokers.contains(where: \.isFenced) }

    /// The possible leaders in the topics that have partitions without one, as far as the time allows.
    static func candidates(
        in topics: [TopicDescription], _ admin: Admin
    ) async -> [TopicPartition: LeaderCandidates] {
        var found: [TopicPartition: LeaderCandidates] = [:]
        let names = topics.filter { $0.partitions.contains { $0.leader == nil } }.map(\.name).sorted()
        for name in names.prefix(leaderlessTopicLimit) {
            guard let partitions = try? await admin.describeLeaderCandidates(of: name) else { break }
            for (number, known) in partitions {
                found[TopicPartition(topic: name, partition: number)] = known
            }
        }
        return found
    }
}

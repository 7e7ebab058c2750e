internal import AdminViews
import Base
internal import ClusterMetadata
internal import ClusterRules
internal import ClusterTools
import DMQClient
import RecordFormat
internal import TextFormats

/// How well a partition is replicated, for `dmq topic describe` and `dmq cluster health`.
struct ReplicaState {
    let partition: PartitionDescription
    let move: OngoingReassignment?
    /// Nil if the leader has not told of its followers.
    let replication: ReplicationDescription?
    /// `min.insync.replicas` where the leader has not told of it.
    var configuredMinimum: Int?

    private var followers: [FollowerDescription] { replication?.followers ?? [] }

    var health: PartitionHealth {
        let (replicaCount, addingCount) = (partition.replicas.count, move?.adding.count ?? 0)
        let derived = configuredMinimum.map {
            PartitionImage.minimumInSyncReplicas($0, replicas: replicaCount, adding: addingCount)
        }
        return PartitionHealth(
            hasLeader: partition.leader != nil, replicaCount: replicaCount, addingCount: addingCount,
            inSyncCount: partition.inSyncReplicas.count,
            neededCount: replication?.neededInSyncReplicas ?? derived)
    }

    /// In a few words.
    var summary: String {
        var words: [String] = []
        switch health.problem {
        case .offline: words.append("offline")
        case .underMinimum: words.append("under min ISR")
        case .underReplicated:
            words.append(health.isAtMinimum ? "under-replicated, at min ISR" : "under-replicated")
        case nil: break
        }
        if !partition.incompleteReplicas.isEmpty {
            words.append("incomplete on \(brokerList(partition.incompleteReplicas))")
        }
        if move != nil { words.append("moving") }
        return words.isEmpty ? "ok" : words.joined(separator: ", ")
    }

    /// The followers that lack records, and for how long they have.
    var lag: String {
        if replication == nil && partition.replicas.count > 1 { return "?" }
        let behind = followers.filter { $0.missingRecordCount != 0 }
        return behind.isEmpty ? "-" : behind.map(Self.describe).joined(separator: "; ")
    }

    /// `2: 1500 records, 12 s`
    private static func describe(_ follower: FollowerDescription) -> String {
        guard let missing = follower.missingRecordCount else { return "\(follower.broker): not fetching" }
        let records = "\(follower.broker): \(counted(missing, "record"))"
        return follower.lagMilliseconds.map { "\(records), \($0 / 1000) s" } ?? records
    }

    /// How far the replicas are that a reassignment adds; nil without a reassignment.
    var progress: String? {
        guard let move else { return nil }
        let added = move.adding.map { broker in
            let share = followers.first { $0.broker == broker }?.copiedPercentage
            return "to broker \(broker)" + (share.map { " (\($0) %)" } ?? "")
        }
        let removed = move.removing.map { "from broker \($0)" }
        return (added + removed).joined(separator: ", ")
    }
}

extension ReplicaState {
    /// The fields of a partition in JSON.
    func write(_ json: inout JSONText) {
        json.field("state", summary)
        json.field("underReplicated", health.isUnderReplicated)
        json.field("underMinISR", health.isUnderMinimum)
        json.field("atMinISR", health.isAtMinimum)
        json.array("incomplete") { json in for node in partition.incompleteReplicas { json.value(node) } }
        json.array("adding") { json in for node in move?.adding ?? [] { json.value(node) } }
        json.array("removing") { json in for node in move?.removing ?? [] { json.value(node) } }
        json.objects("followers", followers) { follower, json in
            json.field("broker", follower.broker)
            json.field("missingRecords", follower.missingRecordCount)
            json.field("lagMilliseconds", follower.lagMilliseconds)
            json.field("copiedPercent", follower.copiedPercentage)
        }
    }
}

extension [ConfigEntry] {
    /// `min.insync.replicas` of a topic; nil if it is not among its settings.
    var minimumInSyncReplicas: Int? {
        first { $0.name == "min.insync.replicas" }?.value.flatMap { Int($0) }
    }
}

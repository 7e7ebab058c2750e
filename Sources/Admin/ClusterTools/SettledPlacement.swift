internal import Base
public import ClusterRules
public import DMQClient
internal import RecordFormat
internal import SystemIO

/// The replicas of partitions, together with the moves that are in progress.
///
/// No request returns both. The topics come from a broker, which may still show a move that the controller
/// has completed, so that the partition seems to have one more replica. A reading therefore counts only if
/// the controller lists the partition's move, or if the broker shows the same replicas a moment later.
public struct SettledPlacement: Sendable {
    /// In the order of their names.
    public let partitions: [DrainPlan.Partition]

    private static let readingLimit = 20
    private static let pauseMilliseconds: Int64 = 200

    /// Reads until every partition has a reading that counts. One that never rests keeps the reading with
    /// the fewest replicas.
    /// - Parameter needsMoves: if false, a cluster that does not list its moves is taken to have none.
    public init(of topics: [TopicDescription], _ admin: Admin, needsMoves: Bool = true) async throws {
        var newest = Self.byName(topics)
        var settled: [TopicPartition: (replicas: [Int32], removing: [Int32])] = [:]
        var shortest: [TopicPartition: [Int32]] = [:]
        for _ in 0..<Self.readingLimit {
            // A moving partition has at least two replicas.
            let open = newest.filter { settled[$0.key] == nil && $0.value.replicas.count > 1 }
            if open.isEmpty { break }
            do {
                for move in try await admin.listReassignments() {
                    settled[move.partition] = (move.replicas, move.removing)
                }
            } catch {
                if needsMoves { throw error }
                break
            }
            Pause().wait(nanoseconds: .nanoseconds(milliseconds: Self.pauseMilliseconds))
            let described = try await admin.describeTopics(NameSet(open.keys.map(\.topic)).sorted())
            let reading = Self.byName(described.values.compactMap { try? $0.get() })
            for (name, earlier) in open where settled[name] == nil {
                let later = reading[name] ?? earlier
                newest[name] = later
                if earlier.replicas == later.replicas, earlier.leaderEpoch == later.leaderEpoch {
                    settled[name] = (later.replicas, [])
                } else if later.replicas.count <= shortest[name]?.count ?? .max {
                    shortest[name] = later.replicas
                }
            }
        }
        partitions = newest.keys.inOrder().compactMap { name in
            guard let partition = newest[name] else { return nil }
            return DrainPlan.Partition(
                place: name, replicas: settled[name]?.replicas ?? shortest[name] ?? partition.replicas,
                removing: settled[name]?.removing ?? [], hasLeader: partition.leader != nil)
        }
    }

    private static func byName(_ topics: [TopicDescription]) -> [TopicPartition: PartitionDescription] {
        var found: [TopicPartition: PartitionDescription] = [:]
        for topic in topics {
            for partition in topic.partitions {
                found[TopicPartition(topic: topic.name, partition: partition.partition)] = partition
            }
        }
        return found
    }
}

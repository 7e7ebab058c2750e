internal import Base
internal import KafkaProtocol
internal import NodeLinks
internal import RecordFormat

extension Admin {
    typealias PartitionResults<Value> = [TopicPartition: Result<Value, ClientError>]

    /// Brokers learn of a new leader at different times. These pauses outlast that.
    private static let leaderPauses: [Int64] = [20, 50, 100, 200, 400, 800, 1600]
    private static let electionPause: Int64 = 250

    /// Sends a request that can be repeated to the leaders of partitions, and follows them if they change.
    func askLeaders<Value: Sendable>(
        of partitions: [TopicPartition],
        _ ask:
            @escaping @Sendable (Admin, [TopicPartition], Int32) async throws(ClientError) ->
            PartitionResults<Value>
    ) async throws(ClientError) -> PartitionResults<Value> {
        var results: PartitionResults<Value> = [:]
        var asked: [TopicPartition: Int32] = [:]
        var (open, pauses) = (partitions, Self.leaderPauses[...])
        let deadline = monotonicTime.adding(
            milliseconds: limits.milliseconds ?? client.configuration.apiMilliseconds)
        while !open.isEmpty {
            // Whether a leader that has not answered can be replaced, which takes the time of an election.
            var awaitsElection = false
            var topics: NameDictionary<Result<TopicDescription, ClientError>> = [:]
            do throws(ClientError) {
                let names = NameSet(open.map(\.topic)).sorted()
                for (name, topic) in try await describeTopics(names) { topics[name] = topic }
            } catch {
                if results.isEmpty { throw error }
                break
            }
            var byLeader: [Int32: [TopicPartition]] = [:]
            for partition in exchange(&open, with: []) {
                do throws(ClientError) {
                    guard let topic = topics[partition.topic] else { continue }
                    let leader = try Self.leader(of: partition, try topic.get())
                    // A broker that has not answered has had its time, but another one may take over.
                    if asked.updateValue(leader, forKey: partition) == leader,
                        case .failure(let error)? = results[partition], error.code == nil
                    {
                        let described = try topic.get().partitions.first {
                            $0.partition == partition.partition
                        }
                        if error.isRetriable, described?.hasSuccessor == true {
                            open.append(partition)
                            awaitsElection = true
                        }
                        continue
                    }
                    byLeader[leader, default: []].append(partition)
                } catch {
                    results[partition] = .failure(error)
                    // An election may be under way.
                    if case .unavailable = error { open.append(partition) }
                }
            }
            let places = byLeader
            let answers = await askEach(Array(places.keys)) { (admin, leader) throws(ClientError) in
                try await ask(admin, places[leader] ?? [], leader)
            }
            for (leader, answer) in answers {
                for partition in places[leader] ?? [] {
                    do { results[partition] = try answer.get()[partition] } catch {
                        results[partition] = .failure(error.concerning(partition))
                    }
                    guard case .failure(let error)? = results[partition], error.isRetriable else { continue }
                    if error.code != .requestTimedOut { open.append(partition) }
                }
            }
            let hasTime = awaitsElection && monotonicTime.adding(milliseconds: Self.electionPause) < deadline
            guard !open.isEmpty, let pause = hasTime ? Self.electionPause : pauses.popFirst() else { break }
            try await client.pause(milliseconds: pause)
        }
        return results
    }
}

import Base
import KafkaProtocol
import RecordFormat

/// Sees to it that the three controllers are the voters of the metadata quorum, each with the disk that it
/// has: an operator who adds them again when they were removed, or have got an empty disk (KIP-853).
final class QuorumWatch {
    private unowned let client: SimulatedClient
    private var simulation: ClusterSimulation { client.simulation }
    /// A voter that was removed stays away for a while.
    private var absent: Int32?
    private var isRemoving = false

    private typealias Voter = DescribeQuorumResponse.ReplicaState

    init(_ client: SimulatedClient) { self.client = client }

    func begin() {
        client.later(50...150) { [self] in
            if client.isEnding && simulation.isQuorumWhole { return }
            look()
        }
    }

    private func look() {
        let request = DescribeQuorumRequest(
            topics: [.init(topicName: "__cluster_metadata", partitions: [.init(partitionIndex: 0)])])
        let count = simulation.quorumChangeCount
        client.ask(request, 2...2, of: client.anyNode) { [self] answer in
            if let part = answer?.body.topics.first?.partitions.first, part.errorCode == .none,
                count == simulation.quorumChangeCount
            {
                mend(part.currentVoters)
            } else {
                begin()
            }
        }
    }

    private func mend(_ voters: [Voter]) {
        for server in simulation.servers.prefix(3) {
            // A server that is off may have another disk when it is on again.
            guard let directory = server.node?.directoryID else { return begin() }
            let voter = voters.first { $0.replicaID == server.id }
            if voter?.replicaDirectoryID == directory { continue }
            // The quorum has yet to find out about the disks of its voters (decision 0044).
            if voter?.replicaDirectoryID == .unassigned { return begin() }
            if let voter { return remove(voter) }
            if absent == server.id { return begin() }
            return add(server, directory)
        }
        if !isRemoving { simulation.noteWholeQuorum() }
        begin()
    }

    private func remove(_ voter: Voter) {
        simulation.trace.note("voter \(voter.replicaID) is removed")
        let request = RemoveRaftVoterRequest(
            clusterID: nil, voterID: voter.replicaID, voterDirectoryID: voter.replicaDirectoryID)
        client.ask(request, 0...0, of: client.anyNode, milliseconds: 1500) { [self] answer in
            if answer == nil { simulation.noteLateRemoval() }
            begin()
        }
    }

    private func add(_ server: SimulatedServer, _ directory: DirectoryID) {
        simulation.trace.note("voter \(server.id) is added")
        let request = AddRaftVoterRequest(
            clusterID: nil, timeoutMilliseconds: 1000, voterID: server.id, voterDirectoryID: directory,
            listeners: [
                .init(name: "PLAINTEXT", host: "\(server.address.host)", port: server.address.port)
            ])
        client.ask(request, 0...0, of: client.anyNode, milliseconds: 1500) { [self] _ in begin() }
    }

    /// Takes a controller out of the quorum for a while.
    func removeOne() {
        guard simulation.isQuorumWhole, absent == nil, !simulation.planner.hasBadDisk,
            let server = simulation.servers.prefix(3).randomElement(using: &client.random),
            let directory = server.node?.directoryID
        else { return }
        simulation.noteQuorumChange()
        absent = server.id
        isRemoving = true
        client.later(100...1500) { [self] in absent = nil }
        simulation.trace.note("voter \(server.id) is removed for a while")
        let request = RemoveRaftVoterRequest(clusterID: nil, voterID: server.id, voterDirectoryID: directory)
        client.ask(request, 0...0, of: client.anyNode, milliseconds: 1500) { [self] answer in
            isRemoving = false
            if answer == nil { simulation.noteLateRemoval() }
        }
    }
}

import Base
import KafkaProtocol
import NodeLinks
import RecordFormat
import SystemIO

@testable import Transport

/// A client with a lane and connections of its own. It asks one broker after the other until it gets what it
/// wants.
class SimulatedClient: CustomStringConvertible {
    let process: LaneProcess
    unowned let simulation: ClusterSimulation
    var random: SeededGenerator
    private var links: [Int32: NodeLink] = [:]
    private var formerLinks: [NodeLink] = []
    /// By partition; -1 where none is known.
    private(set) var leaders = [Int32](repeating: -1, count: ClusterSimulation.partitionCount)
    /// As with real clients, metadata with a lower leader epoch are ignored (KIP-320).
    private var leaderEpochs = [LeaderEpoch](repeating: .none, count: ClusterSimulation.partitionCount)
    private var topicID = TopicID.none
    private var isAskingForLeaders = false
    /// It begins nothing new.
    private(set) var isEnding = false
    /// Nothing of it is under way any more.
    var isFinished = false
    /// What it does, for the report of a failure.
    var activity = "starts"
    /// The factor by which its pauses are longer, which makes long runs cheaper.
    var slowness: Int64 = 1

    init(_ id: Int32, _ simulation: ClusterSimulation) throws {
        self.simulation = simulation
        random = SeededGenerator(seed: simulation.random.next())
        process = try LaneProcess(
            id, SocketAddress(HostAddress(ipv4: 0x0A00_0000 + UInt32(id)), port: 0), simulation,
            clock: simulation.clock)
    }

    var description: String { "\(type(of: self)) \(process.id) (\(activity))" }

    func start() {}

    func finish() { isEnding = true }

    /// The process of the client ends.
    func end() {
        let open = links.sorted { $0.key < $1.key }
        links = [:]
        for link in open.map(\.value) + formerLinks { link.close() }
        process.end()
    }

    var now: Timestamp { Timestamp(simulation.clock.wallClockMilliseconds()) }

    func later(_ milliseconds: ClosedRange<Int64>, _ body: @escaping () -> Void) {
        let span = UInt64(milliseconds.upperBound - milliseconds.lowerBound) + 1
        process.lane.schedule(
            afterMilliseconds: (milliseconds.lowerBound + Int64(random.next() % span)) * slowness, body)
    }

    // MARK: Requests

    private func link(to node: Int32) -> NodeLink {
        if let known = links[node] { return known }
        let address = simulation.machine(node).address
        var configuration = LinkConfiguration(clientID: "client-\(process.id)")
        configuration.connectMilliseconds = 300
        configuration.requestMilliseconds = 300
        configuration.backoffMilliseconds = 20
        configuration.longestBackoffMilliseconds = 100
        let made = NodeLink(
            NodeAddress(host: "\(address.host)", port: address.port), nodeID: node, process.lane,
            configuration, simulation.resolver, seed: random.next())
        links[node] = made
        return made
    }

    /// Makes later requests use a new connection, and returns the old one, which stays open.
    func giveUpLink(to node: Int32) -> NodeLink {
        let former = link(to: node)
        links[node] = nil
        formerLinks.append(former)
        return former
    }

    /// - Parameter done: called once, with nil when there is no answer.
    func ask<Request: RequestMessage>(
        _ request: Request, _ versions: ClosedRange<Int16>, of node: Int32, milliseconds: Int64 = 700,
        _ done: @escaping (Answer<Request.Response>?) -> Void
    ) {
        ask(request, versions, on: link(to: node), milliseconds: milliseconds, done)
    }

    func ask<Request: RequestMessage>(
        _ request: Request, _ versions: ClosedRange<Int16>, on link: NodeLink, milliseconds: Int64 = 700,
        _ done: @escaping (Answer<Request.Response>?) -> Void
    ) {
        link.send(
            TypedExchange(request, versions: versions, pieces: [], milliseconds: milliseconds, sent: nil) {
                result in done(try? result.get())
            })
    }

    var anyNode: Int32 { 1 + Int32(random.next() % UInt64(simulation.servers.count)) }

    /// Finds the leaders of the topic's partitions, or tries to.
    func findLeaders() {
        if isAskingForLeaders { return }
        isAskingForLeaders = true
        let request = MetadataRequest(
            topics: [.init(name: ClusterSimulation.topic)], allowAutoTopicCreation: false)
        ask(request, 12...12, of: anyNode) { [self] answer in
            isAskingForLeaders = false
            guard let topic = answer?.body.topics.first, topic.errorCode == .none else { return }
            topicID = topic.topicID
            for partition in topic.partitions {
                let index = Int(partition.partitionIndex)
                guard partition.leaderEpoch >= leaderEpochs[index] else { continue }
                (leaders[index], leaderEpochs[index]) = (partition.leaderID, partition.leaderEpoch)
            }
        }
    }

    /// Where to send a batch; nil while the partition has no leader. For a partition that it has not heard
    /// of, the client tries a broker, as if it had learned of the partition before that broker.
    func presumedLeader(of partition: Int) -> Int32? {
        if leaders[partition] > 0 { return leaders[partition] }
        findLeaders()
        return leaderEpochs[partition] == .none ? 1 + Int32(partition % simulation.servers.count) : nil
    }

    /// Finds the coordinator of a group (type 0) or a transactional ID (type 1).
    func findCoordinator(of key: String, type: Int8, _ done: @escaping (Int32) -> Void) {
        ask(FindCoordinatorRequest(key: key, keyType: type), 3...3, of: anyNode) { [self] answer in
            if let body = answer?.body, body.errorCode == .none { return done(body.nodeID) }
            later(10...60) { [self] in findCoordinator(of: key, type: type, done) }
        }
    }

    /// What one partition of a produce request is answered.
    func produce(
        _ batch: SentBatch, transactionalID: String? = nil, _ versions: ClosedRange<Int16>, at leader: Int32,
        _ done: @escaping (ProduceResponse.PartitionProduceResponse?) -> Void
    ) {
        let request = ProduceRequest(
            transactionalID: transactionalID, acks: -1, timeoutMilliseconds: 400,
            topicData: [
                .init(
                    name: ClusterSimulation.topic, topicID: topicID,
                    partitionData: [.init(index: Int32(batch.partition), records: .inline(batch.bytes))])
            ])
        // Version 13 names the topic by its ID.
        ask(request, topicID == .none ? versions.clamped(to: 0...12) : versions, of: leader) {
            [self] answer in
            let part = answer?.body.responses.first?.partitionResponses.first
            if part == nil || part?.errorCode.isRetriable == true { findLeaders() }
            done(part)
        }
    }
}

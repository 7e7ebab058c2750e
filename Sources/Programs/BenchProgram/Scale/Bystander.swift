import Base
import CBaseline
import KafkaProtocol
import RecordFormat
import SystemIO

/// A modest producer beside the load, with a thread for each node. Its partitions have no other replicas, so
/// its waits show a slow node, and not the loss of another.
final class Bystander {
    private let longestWait = Locked<UInt64>(0)
    private let isRunning = Locked(true)
    private var threads: [JoinableThread] = []

    /// For each node, so that several of its lanes take part.
    private static let partitionCount: Int32 = 4
    private static let pauseNanoseconds: UInt64 = 50_000_000

    init(of cluster: TestedCluster) throws {
        for node in 0..<cluster.count {
            let (topic, port) = ("bystander-\(node)", cluster.port(of: node))
            try cluster.create([.init(topic, partitionCount: Self.partitionCount, onlyOn: node)])
            let thread = try JoinableThread(name: "bystander") { [longestWait, isRunning] in
                var connection: BlockingConnection?
                while isRunning.withLock({ $0 }) {
                    dmq_nap(Self.pauseNanoseconds)
                    guard let open = connection.take() ?? (try? BlockingConnection(port: port)),
                        let wait = try? Self.produce(to: topic, open)
                    else { continue }
                    connection = open
                    longestWait.withLock { $0 = max($0, wait) }
                }
            }
            threads.append(thread)
        }
    }

    deinit {
        isRunning.withLock { $0 = false }
        for thread in threads { thread.join() }
    }

    /// In nanoseconds, since the last call.
    func takeLongestWait() -> UInt64 { longestWait.withLock { exchange(&$0, with: 0) } }

    private static func produce(to topic: String, _ connection: BlockingConnection) throws -> UInt64 {
        let partitions = (0..<partitionCount).map {
            ProduceRequest.PartitionProduceData(index: $0, records: .inline(LogLoad.batch(of: .none)))
        }
        let request = ProduceRequest(
            acks: -1, timeoutMilliseconds: 60_000, topicData: [.init(name: topic, partitionData: partitions)])
        let start = dmq_nanoseconds()
        try connection.send(request, version: 9)
        for answer in try connection.receive(ProduceRequest.self, version: 9).responses[0].partitionResponses
        {
            // The node has stopped, or has not begun yet.
            if answer.errorCode == .notLeaderOrFollower { return 0 }
        }
        return dmq_nanoseconds() - start
    }
}

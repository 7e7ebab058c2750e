import Base
import KafkaProtocol
import Settings
import SimulationKit
import SystemIO
import Testing
import Transport

@testable import Broker
@testable import BrokerCore
@testable import BrokerQueues

/// A service that the broker does not know: counts seconds, and tells the count to clients. It borrows an API
/// of the queues, which the test leaves out.
private final class SecondCounter: LaneService {
    static let apis = [
        ServedAPI(1...1, .everyone) { (_: ShareGroupDescribeRequest, context) in
            let seconds = context.broker.service(SecondCounter.self).seconds
            context.respond(ShareGroupDescribeResponse(groups: [.init(errorMessage: "\(seconds)")]))
        }
    ]

    private let lane: Lane
    private var seconds = 0

    init(_ broker: BrokerLane) { lane = broker.core.lane }

    func begin() { countNextSecond() }

    private func countNextSecond() {
        lane.schedule(afterMilliseconds: 1_000) { [self] in
            seconds += 1
            countNextSecond()
        }
    }
}

@Suite("A service that is added to the list of the assembly")
struct LaneServiceTests {
    private let services = NodeAssembly.services.filter { $0 != QueueService.self } + [SecondCounter.self]

    @Test("it serves its API and has its timer on a node with threads and sockets")
    func onNode() throws {
        let disk = SimulatedDisk(clock: SimulatedClock())
        let fileSystem = disk.mount()
        let values = try SettingValues.starting(
            file: nil,
            commandLine: [("listeners", "PLAINTEXT://127.0.0.1:0"), ("dmq.sync.delay.ms", "0")]
        ).values
        let node = try BrokerNode(
            try BrokerConfiguration(values, directoryPaths: ["/data"], coreCount: 2), services: services,
            fileSystem: fileSystem, timeSource: disk.clock, logger: .silent,
            appendQueue: { SimulatedAppendQueue(fileSystem, seed: 1, pace: .immediate) })
        try node.start()
        defer { node.stop() }
        #expect(try seconds(at: node) == "0")
        disk.clock.advance(milliseconds: 1_000)
        node.fireDueTimers()
        #expect(try seconds(at: node) == "1")
    }

    private func seconds(at node: BrokerNode) throws -> String? {
        let socket = try Socket.connect(port: node.listeners[0].address.port)
        var writer = MessageWriter()
        try writer.writeRequest(
            ShareGroupDescribeRequest(), version: 1, correlationID: 1, clientID: "test")
        try socket.send(BufferSlice(IOBuffer(copying: writer.bytes)))
        let buffer = IOBuffer(byteCount: 256)
        var count = 0
        while count < 4 || count < 4 + Int(buffer.byte(at: 3)) {
            let more = try socket.receive(into: buffer, count..<256)
            try #require(more > 0, "the node has closed the connection")
            count += more
        }
        let frame = buffer.bytes.extracting(4..<count)
        let header = try ResponseHeader(parsing: frame, apiKey: .shareGroupDescribe, version: 1)
        return try ShareGroupDescribeResponse(decoding: frame, version: 1, from: header.bodyPosition)
            .groups.first?.errorMessage
    }

    @Test("it does the same in the simulation, where ApiVersions names its API")
    func inSimulation() throws {
        let simulation = try ClusterSimulation(seed: 1, faults: [])
        simulation.services = services
        var answers: [Int] = []
        for milliseconds in [1_900, 2_900] as [UInt64] {
            simulation.schedule(after: milliseconds * 1_000_000) {
                let client = simulation.clients[0]
                client.process.run {
                    client.ask(ShareGroupDescribeRequest(), 1...1, of: 1) { answer in
                        answers.append(answer?.body.groups.first?.errorMessage.flatMap { Int($0) } ?? -1)
                    }
                }
            }
        }
        #expect(simulation.run(faultMilliseconds: 3_000) == nil)
        try #require(answers.count == 2)
        #expect(answers[0] >= 0 && answers[1] == answers[0] + 1)
    }
}

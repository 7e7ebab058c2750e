import Base
import ClusterMetadata
import KafkaProtocol
import LogStorage
import RecordFormat
import SimulationKit
import SystemIO
import Testing

@testable import RaftController

/// A member of a simulated quorum: a disk, and the processes that live on it one after the other.
final class QuorumNode: QuorumPeers {
    let id: Int32
    private(set) var disk: SimulatedDisk
    private(set) var directory: DirectoryID
    /// The disk that was taken out last.
    private var spare: (disk: SimulatedDisk, directory: DirectoryID)?
    unowned let simulation: QuorumSimulation
    private(set) var process: Process?
    /// While it is down: when it comes back.
    var restartAt: UInt64 = 0
    /// It does nothing until then, and what is sent to it waits.
    var pausedUntil: UInt64 = 0
    /// How many turns its disk rests for each that it works.
    var slowness: UInt64 = 1
    /// Its disk does nothing at all.
    var isStuck = false

    init(_ id: Int32, _ simulation: QuorumSimulation, seed: UInt64) {
        self.id = id
        self.simulation = simulation
        port = UInt16(9000 + id)
        disk = SimulatedDisk(seed: seed, clock: simulation.clock)
        directory = QuorumSimulation.directory(id)
    }

    /// Gives the node, which must be down, an empty disk.
    func replaceDisk() {
        spare = (disk, directory)
        disk = SimulatedDisk(seed: simulation.generator.next(), clock: simulation.clock)
        directory = DirectoryID(UniqueID(high: 501, low: simulation.generator.next()))
    }

    /// Gives the node, which must be down, the disk of its counterpart in another simulation.
    func takeDisk(of other: QuorumNode) { disk = other.disk }

    /// Puts the previous disk back, as when it was only not mounted.
    func restoreDisk() {
        guard let old = spare else { return }
        spare = (disk, directory)
        (disk, directory) = old
    }

    /// Where it listens; others have to know.
    var port: UInt16

    /// What a node is called, and back, of which the settings say where it is: they are kept right, as host
    /// names are.
    static func settingsID(_ id: Int32) -> Int32 { -2 - id }
    /// A request that has no answer yet. An answer comes to the process that asked.
    private struct Asked {
        let receiver: Int32
        let answer: (RawSpan) throws -> Void
        var fail: (QuorumRequestFailure) -> Void = { _ in }
    }

    /// By correlation ID.
    private var asked: [Int32: Asked] = [:]
    private var lastCorrelationID: Int32 = 0
    /// Its process was killed and its machine runs on: connections to it are refused.
    private(set) var isKilled = false

    func send(
        _ request: QuorumRequest, to node: Int32, progress: @escaping () -> Void,
        completion: @escaping (Result<QuorumResponse, QuorumRequestFailure>) -> Void
    ) {
        lastCorrelationID += 1
        var writer = MessageWriter()
        do {
            try request.write(
                to: &writer, version: request.versions.upperBound, correlationID: lastCorrelationID,
                clientID: "node-\(id)")
        } catch {
            Issue.record("node \(id) cannot ask \(request): \(error)")
            return
        }
        asked[lastCorrelationID] = Asked(receiver: node < -1 ? Self.settingsID(node) : node) { bytes in
            let header = try ResponseHeader(
                parsing: bytes, apiKey: request.apiKey, version: request.versions.upperBound)
            completion(
                .success(
                    try QuorumResponse(
                        to: request, version: request.versions.upperBound, decoding: bytes,
                        from: header.bodyPosition)))
        } fail: {
            completion(.failure($0))
        }
        carry(writer.frame, to: node, at: nil)
    }

    func ask<Request: RequestMessage>(
        _ request: Request, of node: Int32, at endpoint: KRaftVoter.Endpoint?,
        completion: @escaping (Request.Response) -> Void
    ) {
        lastCorrelationID += 1
        let version = Request.versions.upperBound
        var writer = MessageWriter()
        do {
            try writer.writeRequest(
                request, version: version, correlationID: lastCorrelationID, clientID: "node-\(id)")
        } catch {
            Issue.record("node \(id) cannot ask \(request): \(error)")
            return
        }
        asked[lastCorrelationID] = Asked(receiver: node) { bytes in
            let header = try ResponseHeader(parsing: bytes, apiKey: Request.apiKey, version: version)
            completion(try Request.Response(decoding: bytes, version: version, from: header.bodyPosition))
        }
        carry(writer.frame, to: node, at: endpoint?.port)
    }

    private func carry(_ frame: [UInt8], to node: Int32, at given: UInt16?) {
        if node < -1 {
            let id = Self.settingsID(node)
            return carry(frame, to: id, at: simulation.nodes.first { $0.id == id }?.port ?? 0)
        }
        // A node whose address is not known is one that was configured, and has not moved.
        let port = given ?? process?.controller.endpoints(ofVoter: node).first?.port ?? UInt16(9000 + node)
        if simulation.nodes.first(where: { $0.id == node })?.port != port { return }
        simulation.carry(Packet(sender: id, receiver: node, isRequest: true, bytes: frame))
    }

    /// A request of this node met no process.
    func refused(_ packet: Packet) throws {
        let number = try RequestFrame(parsing: packet.bytes.span.bytes).header.correlationID
        asked.removeValue(forKey: number)?.fail(.refused)
    }

    /// All connections to a node are lost, and with them its answers.
    private func disconnected(from node: Int32) {
        let lost = asked.filter { $0.value.receiver == node }.sorted { $0.key < $1.key }
        for (number, request) in lost {
            asked[number] = nil
            request.fail(.disconnected)
        }
    }

    /// Answers what is none of Raft's messages.
    private func answer(_ frame: RequestFrame, _ bytes: RawSpan, to sender: Int32) throws {
        func respond(_ response: some ResponseMessage) {
            var writer = MessageWriter()
            do {
                try writer.writeResponse(
                    response, version: frame.header.apiVersion, correlationID: frame.header.correlationID)
            } catch {
                Issue.record("node \(id) cannot answer \(response): \(error)")
            }
            simulation.carry(Packet(sender: id, receiver: sender, isRequest: false, bytes: writer.frame))
        }
        switch frame.apiKey {
        case .apiVersions:
            let levels = ClusterFeature.kraftVersion.levels
            respond(
                APIVersionsResponse(supportedFeatures: [
                    .init(name: "kraft.version", minVersion: levels.lowerBound, maxVersion: levels.upperBound)
                ]))
        case .updateRaftVoter:
            let request = try frame.decode(UpdateRaftVoterRequest.self, from: bytes)
            let change = try #require(QuorumChange(request))
            process?.controller.submit(change, within: 1000) {
                respond(UpdateRaftVoterResponse(errorCode: $0?.code ?? .none))
            }
        default: Issue.record("node \(id) was asked for API \(frame.header.rawAPIKey)")
        }
    }

    /// Takes what the network brings.
    func receive(_ packet: Packet) throws {
        guard let process else { return }
        let bytes = packet.bytes.span.bytes
        if packet.isRequest {
            let frame = try RequestFrame(parsing: bytes)
            guard let request = try QuorumRequest(frame, bytes) else {
                return try answer(frame, bytes, to: packet.sender)
            }
            process.controller.endpoint.answer(request) { [unowned self] response in
                var writer = MessageWriter()
                do {
                    try response.write(
                        to: &writer, version: frame.header.apiVersion,
                        correlationID: frame.header.correlationID)
                } catch {
                    Issue.record("node \(id) cannot answer \(response): \(error)")
                    return
                }
                simulation.carry(
                    Packet(sender: id, receiver: packet.sender, isRequest: false, bytes: writer.frame))
            }
        } else {
            // Twice where the network has doubled it.
            try asked[try ResponseHeader.correlationID(of: bytes)]?.answer(bytes)
        }
    }

    func start() throws {
        isKilled = false
        let process = try Process(self, seed: simulation.generator.next())
        self.process = process
        process.observer.keepsUpdates = false
        try process.controller.start()
        process.observer.image = process.controller.observe(process.observer)
    }

    /// Voters whose disks are known, without which they cannot say that they have moved; by the node's own
    /// log when its last process ended.
    private(set) var lastVoters: [Int32] = []

    private func noteVoters() {
        guard let quorum = process?.controller.quorum.voters else { return }
        lastVoters = quorum.voters.filter { $0.key.directoryID != nil }.map(\.key.id)
    }

    /// The power goes, and what was not synced may go with it.
    func crash() {
        noteVoters()
        process = nil
        asked = [:]
        let report = disk.crash(&simulation.generator)
        note("power lost: \(report)")
    }

    /// The process is killed; what it has written stays.
    func kill() {
        noteVoters()
        process = nil
        asked = [:]
        note("killed")
        disk.killProcesses(&simulation.generator)
        isKilled = true
        for other in simulation.nodes where other.id != id { other.disconnected(from: id) }
    }

    private func note(_ text: String) {
        LabelledSink(id, simulation).write(level: .info, line: text)
    }

    /// What lives as long as a process does.
    final class Process {
        let queue: SimulatedAppendQueue
        let lane: LogLane
        let manager: LogManager
        let controller: Controller
        let observer = RecordingObserver()
        /// What the image was compared at last.
        var checkedOffset: Offset?

        init(_ node: QuorumNode, seed: UInt64) throws {
            let simulation = node.simulation
            let logger = Logger(
                component: "node", minimumLevel: .debug, sink: LabelledSink(node.id, simulation))
            let fileSystem = node.disk.mount()
            queue = SimulatedAppendQueue(fileSystem, seed: seed)
            lane = LogLane(queue: queue, timeSource: simulation.clock)
            var next = seed & 0xffff_ffff
            let store = try LogStore(
                LogStoreConfiguration(directoryPaths: ["/data"]), fileSystem: fileSystem,
                timeSource: simulation.clock, logger: logger
            ) {
                next += 1
                return UniqueID(high: next, low: next)
            }
            manager = LogManager(store: store, lane: lane)
            var policy = CommandPolicy(rules: .permissive)
            policy.defaultPartitionCount = 1
            var configuration = ControllerConfiguration(nodeID: node.id, policy: policy)
            configuration.clusterID = "simulated"
            configuration.directoryID = node.directory
            configuration.voters = simulation.voters
            // A node that was down for long may know only removed or moved voters, so it needs bootstrap
            // nodes.
            configuration.bootstrapNodes = simulation.voters.map(\.id).filter { $0 != node.id }
                .map(QuorumNode.settingsID)
            configuration.endpoints = QuorumSimulation.voter(node.id, port: node.port).endpoints
            configuration.snapshotByteCount = simulation.snapshotByteCount
            configuration.itemsPerTurn = simulation.itemsPerTurn
            var settings = MetadataLog.settings
            settings.segmentByteCount = simulation.isLarge ? 16 << 20 : 8000
            settings.fileDeleteDelayMilliseconds = 0
            let log = try MetadataLog(
                in: manager, settings: settings, onLoss: .fetch(configuration), logger: logger)
            controller = Controller(
                log: log, configuration: configuration, timeSource: simulation.clock, seed: seed,
                logger: logger)
            controller.endpoint.peers = node
        }
    }
}

/// Says which node a line of the log is of, and when it was written.
private final class LabelledSink: LogSink {
    private let id: Int32
    private let clock: SimulatedClock
    private let sink: RecordingLogSink

    init(_ id: Int32, _ simulation: QuorumSimulation) {
        self.id = id
        clock = simulation.clock
        sink = simulation.sink
    }

    func write(level: LogLevel, line: String) {
        sink.write(level: level, line: "\(clock.monotonicNanoseconds() / 1_000_000) [\(id)] \(line)")
    }
}

/// A frame on its way, without its length.
struct Packet {
    let sender: Int32
    let receiver: Int32
    let isRequest: Bool
    let bytes: [UInt8]
}

extension MessageWriter {
    /// The one frame that was written, without its length.
    var frame: [UInt8] { Array(bytes.dropFirst(MessageWriter.lengthPrefixByteCount)) }
}

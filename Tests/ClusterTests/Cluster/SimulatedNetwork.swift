import Base
import SystemIO
import Transport

/// TCP between the processes of a simulation. Each process has one end of a socket pair; the simulation holds
/// the other and carries the bytes on: in their order, late, and not at all while the two are cut off from
/// each other. Connections are reset now and then.
final class SimulatedNetwork {
    private unowned let simulation: ClusterSimulation
    private let poller: ReadinessNetwork
    private var connections: [SimulatedConnection] = []
    /// Some connection has lost an end since the last look.
    private var hasClosed = false
    var cuts = CutLinks()
    /// The most nanoseconds that are added to a packet that is not late.
    var longestDelay: UInt64 = 800_000
    /// Further nanoseconds for every packet, during which it does not hold up the next one.
    var distance: UInt64 = 0
    /// The bytes per second that reach each of these machines, on all its connections together.
    var bandwidths: [Int32: UInt64] = [:]
    /// What was sent to each machine while it had a bandwidth.
    private(set) var byteCounts: [Int32: Int] = [:]
    private var busyUntil: [Int32: UInt64] = [:]
    private var nextPort: UInt16 = 10_000
    /// Changes the bytes that a process sends on a connection that it has opened. For planted bugs.
    var tamper: ((SimulatedConnection, [UInt8]) -> [UInt8])?
    /// Changes the bytes that a process sends on a connection that it has accepted.
    var tamperWithAnswers: ((SimulatedConnection, [UInt8]) -> [UInt8])?

    /// A machine that is cut off tries again so often.
    private static let retryNanoseconds: UInt64 = 20_000_000

    init(_ simulation: ClusterSimulation) throws(IOError) {
        self.simulation = simulation
        poller = try ReadinessNetwork(
            pool: FrameMemory(limitByteCount: 64 << 20, keptByteCount: 1 << 20).readAhead)
    }

    // MARK: Connecting

    /// - Returns: the end of the process that connects.
    func connect(_ process: LaneProcess, to address: SocketAddress) throws(IOError) -> Socket {
        let other = simulation.machineID(at: address)
        let isReached =
            simulation.hasPower(other) && !cuts.contains(process.id, other) && !cuts.blocks(process.id, other)
        if isReached, !cuts.contains(other, process.id), simulation.process(other) == nil {
            throw IOError(.connect, "\(address)", .connectionRefused)
        }
        nextPort = nextPort == .max ? 10_000 : nextPort + 1
        let own = SocketAddress(process.address.host, port: nextPort)
        let ends = try Socket.pair(local: own, peer: address)
        let connection = SimulatedConnection(from: process.id, own, to: other, address)
        try open(ends.blocking, connection, 0)
        connections.append(connection)
        simulation.schedule(after: delay()) { [self] in arrive(connection) }
        return ends.nonBlocking
    }

    private func arrive(_ connection: SimulatedConnection) {
        if connection.ends[0] == nil {
            connection.underWay = [[], []]
            return
        }
        let (from, to) = (connection.hosts[0], connection.hosts[1])
        guard simulation.hasPower(to), !cuts.contains(from, to), !cuts.contains(to, from),
            !cuts.blocks(from, to)
        else {
            return simulation.schedule(after: Self.retryNanoseconds) { [self] in arrive(connection) }
        }
        guard let process = simulation.process(to) else { return reset(connection) }
        do {
            let ends = try Socket.pair(local: connection.addresses[1], peer: connection.addresses[0])
            try open(ends.blocking, connection, 1)
            process.accept(ends.nonBlocking)
            pump(connection, to: 1)
            process.run()
        } catch {
            simulation.fail("no connection: \(error)")
        }
    }

    // MARK: Bytes

    private func delay() -> UInt64 {
        let isLate = simulation.planner.has(.delay) && simulation.random.chance(1, in: 60)
        // Now and then the kernels have to send again, several times.
        let longest: UInt64 = simulation.random.chance(1, in: 10) ? 700_000_000 : 60_000_000
        return simulation.random.next() % (isLate ? longest : longestDelay) + 20_000
    }

    /// Takes what processes have sent.
    func collect() {
        // Once more while it is known that there is more.
        repeat { poller.poll(waitNanoseconds: 0) } while poller.isOwed
        if hasClosed { connections.removeAll { $0.isOver } }
        hasClosed = false
    }

    /// An end of the simulation's: what its process sends arrives here.
    private func open(_ socket: Socket, _ connection: SimulatedConnection, _ side: Int) throws(IOError) {
        try socket.setNonBlocking()
        let end = NetworkEnd(self, connection, side, socket)
        end.channel = try poller.add(socket, end)
        connection.ends[side] = end
        receive(end)
    }

    func receive(_ end: NetworkEnd) {
        if let channel = end.channel {
            poller.receive(channel, into: nil, sharedLimit: Self.receivedByteCount)
        }
    }

    /// Runs a process again that may have filled its socket, and waits to send the rest.
    func noteDrained(_ byteCount: Int, of host: Int32) {
        if byteCount < Self.receivedByteCount { return }
        simulation.schedule(after: 0) { [self] in simulation.process(host)?.run() }
    }

    func close(_ connection: SimulatedConnection, _ side: Int) {
        if let channel = connection.ends[side]?.channel { poller.remove(channel) }
        connection.ends[side] = nil
        hasClosed = true
    }

    private static let receivedByteCount = 64 << 10
    /// Connections that share a bandwidth take turns with packets of this size.
    private static let packetByteCount = 16 << 10

    /// Puts something on the way to an end.
    func send(_ packet: SimulatedConnection.Packet, _ connection: SimulatedConnection, to side: Int) {
        if distance == 0 { return enqueue(packet, connection, to: side) }
        simulation.schedule(after: distance) { [self] in enqueue(packet, connection, to: side) }
    }

    private func enqueue(
        _ packet: SimulatedConnection.Packet, _ connection: SimulatedConnection, to side: Int
    ) {
        let host = connection.hosts[side]
        if bandwidths[host] != nil, case .bytes(let bytes) = packet {
            byteCounts[host, default: 0] += bytes.count
            for start in stride(from: 0, to: bytes.count, by: Self.packetByteCount) {
                connection.underWay[side].append(.bytes(Array(bytes[start...].prefix(Self.packetByteCount))))
            }
        } else {
            connection.underWay[side].append(packet)
        }
        pump(connection, to: side)
    }

    /// Takes a machine's bandwidth for a packet, and returns the nanoseconds until that has passed.
    private func transmit(_ packet: SimulatedConnection.Packet, to host: Int32) -> UInt64 {
        guard let rate = bandwidths[host], case .bytes(let bytes) = packet else { return 0 }
        let now = simulation.clock.monotonicNanoseconds()
        let end = max(busyUntil[host] ?? 0, now) + UInt64(bytes.count) * 1_000_000_000 / rate
        busyUntil[host] = end
        return end - now
    }

    /// Delivers the first packet that is on its way to an end, after a while, and then the next.
    private func pump(_ connection: SimulatedConnection, to side: Int) {
        // The other machine has not heard of the connection yet: `arrive` comes back to this.
        if side == 1 && connection.ends[1] == nil && !connection.hasArrived { return }
        if connection.underWay[side].isEmpty || connection.isPumping[side] { return }
        connection.isPumping[side] = true
        let time = transmit(connection.underWay[side][0], to: connection.hosts[side])
        simulation.schedule(after: delay() + time) { [self] in
            connection.isPumping[side] = false
            deliver(connection, to: side)
        }
    }

    private func deliver(_ connection: SimulatedConnection, to side: Int) {
        let (from, to) = (connection.hosts[1 - side], connection.hosts[side])
        guard simulation.hasPower(to), !cuts.contains(from, to),
            !cuts.blocks(connection.hosts[0], connection.hosts[1])
        else {
            connection.isPumping[side] = true
            return simulation.schedule(after: Self.retryNanoseconds) { [self] in
                connection.isPumping[side] = false
                deliver(connection, to: side)
            }
        }
        if simulation.planner.has(.reset), simulation.random.chance(1, in: 1000) { return reset(connection) }
        guard let end = connection.ends[side] else {
            // Nothing there knows the connection any more.
            return reset(connection)
        }
        switch connection.underWay[side].first {
        case nil: return
        case .end:
            close(connection, side)
            connection.underWay[side].removeAll()
        case .bytes(let bytes):
            if side == 1, connection.ends[0] == nil, LateRequest.isHarmful(bytes, on: connection) {
                return reset(connection)
            }
            if side == 1, simulation.planner.has(.repeatRequests) { repeatLater(bytes, connection) }
            let slices = ContiguousArray([BufferSlice(IOBuffer(copying: bytes))])
            switch end.socket.sendNow(slices, skip: 0, moreFollows: false) {
            case .moved(let count):
                connection.underWay[side][0] = .bytes(Array(bytes.dropFirst(count)))
                if count == bytes.count { connection.underWay[side].removeFirst() }
            case .wouldBlock: break
            case .ended, .failed: close(connection, side)
            }
        }
        simulation.process(to)?.run()
        pump(connection, to: side)
    }

    /// Sends a request of a client once more, on a connection of its own: as a client does that has not got
    /// the answer, and whose first request has waited in the network.
    private func repeatLater(_ bytes: [UInt8], _ connection: SimulatedConnection) {
        guard LateRequest.mayRepeat(bytes, on: connection), simulation.random.chance(1, in: 20) else {
            return
        }
        let hosts = connection.hosts
        simulation.schedule(after: simulation.random.next() % 800_000_000) { [self] in
            guard let process = simulation.process(hosts[1]), !cuts.contains(hosts[0], hosts[1]) else {
                return
            }
            do {
                let ends = try Socket.pair(local: connection.addresses[1], peer: connection.addresses[0])
                let slices = ContiguousArray([BufferSlice(IOBuffer(copying: bytes))])
                _ = ends.blocking.sendNow(slices, skip: 0, moreFollows: false)
                process.accept(ends.nonBlocking)
                process.run()
                // The answers are not read.
                simulation.schedule(after: 900_000_000) { withExtendedLifetime(ends.blocking) {} }
            } catch {
                simulation.fail("no connection: \(error)")
            }
        }
    }

    private func reset(_ connection: SimulatedConnection) {
        connection.underWay = [[], []]
        for side in 0...1 { close(connection, side) }
        for host in connection.hosts { simulation.process(host)?.run() }
    }

    // MARK: Ends of processes

    /// The process is gone. Where its machine still runs, the kernel tells the peers.
    func forget(_ process: LaneProcess) {
        if simulation.hasPower(process.id) { collect() }
        for connection in connections {
            for side in 0...1 where connection.hosts[side] == process.id && connection.ends[side] != nil {
                close(connection, side)
                if simulation.hasPower(process.id) { send(.end, connection, to: 1 - side) }
            }
        }
    }
}

/// A connection between two machines: the first has opened it.
final class SimulatedConnection {
    enum Packet {
        case bytes([UInt8])
        /// Nothing more comes.
        case end
    }

    let hosts: [Int32]
    let addresses: [SocketAddress]
    /// The simulation's ends; nil when the process there has closed the connection, or has not got it yet.
    var ends: [NetworkEnd?] = [nil, nil] { didSet { if ends[1] != nil { hasArrived = true } } }
    private(set) var hasArrived = false
    /// On the way to each end.
    var underWay: [[Packet]] = [[], []]
    var isPumping = [false, false]
    /// The incomplete frame that each end has sent, for `changeFrames`.
    var unfinished: [[UInt8]] = [[], []]

    init(from: Int32, _ own: SocketAddress, to: Int32, _ address: SocketAddress) {
        hosts = [from, to]
        addresses = [own, address]
    }

    var isOver: Bool { ends[0] == nil && ends[1] == nil && underWay.allSatisfy(\.isEmpty) }
}

/// The simulation's end of a socket pair, whose other end a process has.
final class NetworkEnd: ChannelHandler {
    private unowned let network: SimulatedNetwork
    private unowned let connection: SimulatedConnection
    private let side: Int
    let socket: Socket
    var channel: ChannelID?

    init(_ network: SimulatedNetwork, _ connection: SimulatedConnection, _ side: Int, _ socket: Socket) {
        self.network = network
        self.connection = connection
        self.side = side
        self.socket = socket
    }

    func channelReceived(ownByteCount: Int, shared: BufferSlice?) {
        if let shared {
            network.noteDrained(shared.byteCount, of: connection.hosts[side])
            var bytes = [UInt8](copying: shared.bytes)
            if let tamper = side == 0 ? network.tamper : network.tamperWithAnswers {
                bytes = tamper(connection, bytes)
            }
            if !bytes.isEmpty { network.send(.bytes(bytes), connection, to: 1 - side) }
        }
        network.receive(self)
    }

    /// The process has closed its end.
    func channelEnded(_ error: Errno?) {
        network.close(connection, side)
        network.send(.end, connection, to: 1 - side)
    }

    func channelReadable() {}
    func channelWritable() {}
}

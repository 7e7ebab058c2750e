import Base
import Foundation
import Testing

@testable import SystemIO

private func makeNetwork() throws -> ReadinessNetwork {
    try ReadinessNetwork(pool: BufferShare(limitByteCount: 16 << 20))
}

/// One end of a connection in a network, and what it was told.
private final class Channel: ChannelHandler {
    let network: ReadinessNetwork
    private(set) var socket: Socket?
    var id: ChannelID?
    var received: [UInt8] = []
    var own: BufferSlice?
    var isAsking = false
    var hasEnded = false
    var error: Errno?
    var readableCount = 0
    var writableCount = 0
    var isRemoved = false
    var onReceive: () -> Void = {}

    init(_ socket: Socket, in network: ReadinessNetwork) throws {
        self.network = network
        self.socket = socket
        try socket.setNonBlocking()
        id = try network.add(socket, self)
    }

    func ask(own byteCount: Int, sharedLimit: Int) {
        guard let id, !isAsking, !hasEnded else { return }
        isAsking = true
        own = byteCount > 0 ? BufferSlice(IOBuffer(byteCount: byteCount)) : nil
        network.receive(id, into: own, sharedLimit: sharedLimit)
    }

    /// Forgets the channel and closes its socket.
    func remove() {
        if let id { network.remove(id) }
        id = nil
        socket = nil
        isRemoved = true
    }

    func channelReceived(ownByteCount: Int, shared: BufferSlice?) {
        #expect(!isRemoved && isAsking && !hasEnded)
        isAsking = false
        if let own {
            #expect(shared == nil || ownByteCount == own.byteCount)
            received += own.buffer.array(0..<ownByteCount)
        }
        if let shared { received += shared.buffer.array(shared.range) }
        onReceive()
    }

    func channelEnded(_ error: Errno?) {
        #expect(!isRemoved && !hasEnded)
        hasEnded = true
        isAsking = false
        self.error = error
    }

    func channelReadable() {
        #expect(!isRemoved)
        readableCount += 1
    }

    func channelWritable() {
        #expect(!isRemoved)
        writableCount += 1
    }
}

extension IOBuffer {
    fileprivate func array(_ range: Range<Int>) -> [UInt8] { bytes(range).withUnsafeBytes { Array($0) } }
}

/// Counts how often a descriptor was ready.
private final class Readiness: ReadinessHandler {
    var count = 0
    func descriptorReady() { count += 1 }
}

private final class Accepted: AcceptHandler {
    var sockets: [Socket] = []
    var failures: [Errno] = []
    func accepted(_ socket: Socket) { sockets.append(socket) }
    func acceptFailed(_ error: Errno) { failures.append(error) }
}

@Suite("Network events from epoll")
struct ReadinessNetworkTests {
    struct Stuck: Error {}

    func pair(_ listener: Socket) throws -> (client: Socket, server: Socket) {
        let client = try Socket.connect(to: listener.localAddress())
        return (client, try listener.accept())
    }

    func poll(_ network: ReadinessNetwork, until condition: () -> Bool) throws {
        var left = 10_000
        while !condition() {
            network.poll(waitNanoseconds: 1_000_000)
            left -= 1
            if left == 0 { throw Stuck() }
        }
    }

    /// Polls so often that whatever is under way has come.
    func settle(_ network: ReadinessNetwork) {
        for _ in 0..<24 { network.poll(waitNanoseconds: 0) }
    }

    func reset(_ socket: inout Socket?) {
        var linger = linger(l_onoff: 1, l_linger: 0)
        let size = socklen_t(MemoryLayout.size(ofValue: linger))
        if let socket { setsockopt(socket.descriptor, SOL_SOCKET, SO_LINGER, &linger, size) }
        socket = nil
    }

    @Test(
        "Every byte arrives once and in order, at hundreds of connections that come and go",
        arguments: [1, 2, 3] as [UInt64])
    func streams(_ seed: UInt64) throws {
        var random = SeededGenerator(seed: seed)
        let network = try makeNetwork()
        let listener = try Socket.listen(backlog: 64)
        var ends: [(client: Socket?, channel: Channel, sent: [UInt8])] = []
        for _ in 0..<4000 {
            let choice = Int.random(in: 0..<100, using: &random)
            if ends.count < 150 && choice < 12 || ends.isEmpty {
                let (client, server) = try pair(listener)
                ends.append((client, try Channel(server, in: network), []))
            } else if choice < 50 {
                let number = Int.random(in: 0..<ends.count, using: &random)
                let bytes = (0..<Int.random(in: 1...300, using: &random)).map { _ in
                    UInt8.random(in: 0...255, using: &random)
                }
                guard let client = ends[number].client else { continue }
                try client.send(BufferSlice(IOBuffer(copying: bytes)))
                ends[number].sent += bytes
            } else if choice < 90 {
                let channel = ends[Int.random(in: 0..<ends.count, using: &random)].channel
                let own = Bool.random(using: &random) ? Int.random(in: 1...200, using: &random) : 0
                channel.ask(own: own, sharedLimit: own > 0 ? Int.random(in: 0...9, using: &random) : 64)
            } else if choice < 93 {
                // The peer ends it: what it sent before comes all the same.
                ends[Int.random(in: 0..<ends.count, using: &random)].client = nil
            } else if choice < 96 {
                let (client, channel, sent) = ends.remove(at: Int.random(in: 0..<ends.count, using: &random))
                #expect(sent.starts(with: channel.received))
                channel.remove()
                withExtendedLifetime(client) {}
            }
            if choice % 3 == 0 { network.poll(waitNanoseconds: 0) }
        }
        for (client, channel, sent) in ends {
            try poll(network) {
                channel.ask(own: 0, sharedLimit: 4096)
                return channel.hasEnded || client != nil && channel.received.count == sent.count
            }
            #expect(channel.received == sent)
            #expect(channel.error == nil)
            #expect(channel.hasEnded == (client == nil))
        }
    }

    @Test("Nothing is told of a channel that was removed, not to the one in its place either")
    func removed() throws {
        let network = try makeNetwork()
        let listener = try Socket.listen()
        for round in 0..<100 {
            let (client, server) = try pair(listener)
            let channel = try Channel(server, in: network)
            channel.ask(own: 0, sharedLimit: 100)
            if round % 3 > 0 { network.poll(waitNanoseconds: 0) }
            try client.send(BufferSlice(IOBuffer(byteCount: 10)))
            if round % 3 > 1 { try client.finishSending() }
            // The kernel knows of the bytes, and the channel goes before it is asked.
            channel.remove()
            let (nextClient, nextServer) = try pair(listener)
            let next = try Channel(nextServer, in: network)
            next.ask(own: 0, sharedLimit: 100)
            settle(network)
            #expect(channel.received.isEmpty && !channel.hasEnded)
            #expect(next.received.isEmpty && !next.hasEnded)
            try nextClient.send(BufferSlice(IOBuffer(byteCount: 3)))
            try poll(network) { next.received.count == 3 }
            next.remove()
        }
    }

    @Test("A poll takes all that is there, up to a bound, from who asks for it")
    func gathered() throws {
        let network = try makeNetwork()
        let (client, server) = try pair(try Socket.listen())
        let channel = try Channel(server, in: network)
        settle(network)
        channel.onReceive = { channel.ask(own: 4 << 10, sharedLimit: 0) }
        try client.send(BufferSlice(IOBuffer(byteCount: 128 << 10)))
        channel.ask(own: 4 << 10, sharedLimit: 0)
        // A poll goes back to a connection sixteen times.
        let many = try largestPoll(network, channel, byteCount: 128 << 10)
        #expect(many >= 32 << 10 && many <= 18 * 4 << 10)
        channel.onReceive = { channel.ask(own: 256 << 10, sharedLimit: 0) }
        let sending = try JoinableThread(name: "client") {
            _ = try? client.send(BufferSlice(IOBuffer(byteCount: 2 << 20)))
        }
        #expect(try largestPoll(network, channel, byteCount: 2 << 20) <= 768 << 10)
        sending.join()
    }

    /// Polls until so many bytes have come.
    /// - Returns: the most that one poll has brought.
    private func largestPoll(
        _ network: ReadinessNetwork, _ channel: Channel, byteCount: Int
    ) throws -> Int {
        let end = channel.received.count + byteCount
        var seen = channel.received.count
        var largest = 0
        try poll(network) {
            largest = max(largest, channel.received.count - seen)
            seen = channel.received.count
            return seen == end
        }
        return largest
    }

    @Test("A watch tells of each signal, taken off or not")
    func changes() throws {
        let network = try makeNetwork()
        let event = try EventDescriptor()
        let readiness = Readiness()
        let id = try network.watch(event.descriptor, readiness)
        settle(network)
        for _ in 0..<100 {
            let before = readiness.count
            event.signal()
            try poll(network) { readiness.count > before }
        }
        settle(network)
        let last = readiness.count
        settle(network)
        #expect(readiness.count == last)
        network.remove(id)
    }

    @Test("A handler may remove any channel, also one that was told of with it")
    func removedWithin() throws {
        let network = try makeNetwork()
        let listener = try Socket.listen()
        var channels: [Channel] = []
        var clients: [Socket] = []
        for _ in 0..<40 {
            let (client, server) = try pair(listener)
            clients.append(client)
            channels.append(try Channel(server, in: network))
        }
        for channel in channels { channel.ask(own: 0, sharedLimit: 100) }
        settle(network)
        var told = 0
        for channel in channels {
            channel.onReceive = {
                told += 1
                for other in channels where !other.isRemoved { other.remove() }
            }
        }
        for client in clients { try client.send(BufferSlice(IOBuffer(byteCount: 10))) }
        try poll(network) { told > 0 }
        settle(network)
        #expect(told == 1)
    }

    @Test("The peer learns at once of a channel that was removed and closed, and the port is free")
    func closedAtOnce() throws {
        let network = try makeNetwork()
        var listener: Socket? = try Socket.listen(on: SocketAddress(.ipv4Loopback, port: 0))
        let address = try #require(try listener?.localAddress())
        let accepted = Accepted()
        let port = try network.accept(from: #require(listener), accepted)
        let client = try Socket.connect(to: address)
        try poll(network) { !accepted.sockets.isEmpty }
        let channel = try Channel(accepted.sockets.removeLast(), in: network)
        channel.ask(own: 0, sharedLimit: 10)
        network.poll(waitNanoseconds: 0)
        network.remove(port)
        listener = nil
        channel.remove()
        // Without a further poll, blocking.
        #expect(try client.receive(into: IOBuffer(byteCount: 1), 0..<1) == 0)
        _ = try Socket.listen(on: address)
    }

    @Test("A peer that is gone is told of though nothing is received")
    func goneWhileHeldBack() throws {
        let network = try makeNetwork()
        let (client, server) = try pair(try Socket.listen())
        let channel = try Channel(server, in: network)
        settle(network)
        var peer: Socket? = client
        _ = consume client
        reset(&peer)
        try poll(network) { channel.hasEnded }
        #expect(channel.error == .connectionReset)
    }

    @Test("Who waits for room to send is told once there is some")
    func writable() throws {
        let network = try makeNetwork()
        let (client, server) = try pair(try Socket.listen())
        let channel = try Channel(server, in: network)
        let bytes: ContiguousArray = [BufferSlice(IOBuffer(byteCount: 1 << 20))]
        let room = IOBuffer(byteCount: 1 << 20)
        for _ in 1...3 {
            var (sent, told) = (0, -1)
            // The kernel may make room by itself.
            for _ in 0..<10 where told != channel.writableCount {
                told = channel.writableCount
                while case .moved(let size) = server.sendNow(bytes, skip: 0, moreFollows: false) {
                    sent += size
                }
                try network.awaitWritable(#require(channel.id))
                settle(network)
            }
            #expect(channel.writableCount == told)
            while sent > 0 { sent -= try client.receive(into: room, 0..<room.byteCount) }
            try poll(network) { channel.writableCount == told + 1 }
        }
    }

    @Test("Bytes that are looked at and too few are told of again when they are enough")
    func readable() throws {
        let network = try makeNetwork()
        let (client, server) = try pair(try Socket.listen())
        let channel = try Channel(server, in: network)
        let id = try #require(channel.id)
        network.awaitReadable(id, isMoreNeeded: false)
        settle(network)
        #expect(channel.readableCount == 0)
        try client.send(BufferSlice(IOBuffer(byteCount: 2)))
        try poll(network) { channel.readableCount == 1 }
        try channel.socket?.setReadableByteCount(4)
        network.awaitReadable(id, isMoreNeeded: true)
        settle(network)
        #expect(channel.readableCount == 1)
        try client.send(BufferSlice(IOBuffer(byteCount: 2)))
        try poll(network) { channel.readableCount == 2 }
        channel.ask(own: 0, sharedLimit: 100)
        try poll(network) { channel.received.count == 4 }
    }

    @Test("A signal from another thread ends the wait, until the descriptor is removed")
    func descriptors() throws {
        let network = try makeNetwork()
        let event = try EventDescriptor()
        let readiness = Readiness()
        let id = try network.watch(event.descriptor, readiness)
        settle(network)
        let before = readiness.count
        settle(network)
        #expect(readiness.count == before)
        for round in 1...50 {
            let thread = try PosixThread(name: "waker") { event.signal() }
            while readiness.count < before + round { network.poll(waitNanoseconds: nil) }
            thread.join()
        }
        network.remove(id)
        event.signal()
        settle(network)
        #expect(readiness.count == before + 50)
    }

    @Test("A wait with nothing to come ends with its time", arguments: [200_000, 1_100_000] as [UInt64])
    func wait(nanoseconds: UInt64) throws {
        let (network, clock) = (try makeNetwork(), SystemClock())
        // The kernel interrupts a wait of this thread whenever it tears down an earlier test's io_uring, and
        // a busy machine lengthens others. So one wait of the right length is enough.
        let hasWaited = (0..<2000).contains { _ in
            let begin = clock.monotonicNanoseconds()
            network.poll(waitNanoseconds: nanoseconds)
            return (nanoseconds..<nanoseconds + 800_000).contains(clock.monotonicNanoseconds() - begin)
        }
        #expect(hasWaited)
    }

    @Test("A process without descriptors accepts nothing until it is told to go on, then everybody")
    func outOfDescriptors() async throws {
        await #expect(processExitsWith: .success) {
            let network = try makeNetwork()
            let listener = try Socket.listen(on: SocketAddress(.ipv4Loopback, port: 0))
            let accepted = Accepted()
            let channel = try network.accept(from: listener, accepted)
            for _ in 0..<24 { network.poll(waitNanoseconds: 0) }
            let clients = try (0..<3).map { _ in try Socket.connect(to: listener.localAddress()) }
            var limit = rlimit(rlim_cur: 200, rlim_max: 200)
            setrlimit(__rlimit_resource_t(RLIMIT_NOFILE.rawValue), &limit)
            var taken: [Int32] = []
            while true {
                let number = dup(0)
                if number < 0 { break }
                taken.append(number)
            }
            var left = 10_000
            while accepted.failures.isEmpty && left > 0 {
                network.poll(waitNanoseconds: 1_000_000)
                left -= 1
            }
            for _ in 0..<100 { network.poll(waitNanoseconds: 0) }
            precondition(accepted.failures == [.tooManyOpenFiles])
            precondition(accepted.sockets.isEmpty)
            for number in taken { close(number) }
            for _ in 0..<100 { network.poll(waitNanoseconds: 0) }
            precondition(accepted.sockets.isEmpty)
            network.resumeAccepting(channel)
            while accepted.sockets.count < 3 && left > 0 {
                network.poll(waitNanoseconds: 1_000_000)
                left -= 1
            }
            precondition(accepted.sockets.count == 3)
            withExtendedLifetime(clients) {}
            exit(0)
        }
    }
}

internal import SystemIO

/// How many bytes may wait in the kernel for each client of a lane, in each direction. That memory counts
/// towards a container's limit, and the kernel cannot reclaim it.
struct SocketAllowance {
    private let budgetByteCount: Int
    private(set) var byteCount = unlimited
    /// The sum of the receive buffers of clients that send much.
    var receiveBufferByteCount = 0

    /// The kernel grows few buffers beyond this size, so sockets with this allowance are left alone.
    static let unlimited = 8 << 20
    private static let least = 32 << 10
    /// Encrypted bytes are copies, where sendfile only refers to the page cache.
    static let encryptedByteCount = 1 << 20

    init(budgetByteCount: Int) { self.budgetByteCount = budgetByteCount }

    /// A few producers among many idle clients may exceed their allowance, and so stay fast over a distance.
    func mayGrow(receiveBuffer size: Int) -> Bool {
        size < byteCount || receiveBufferByteCount < budgetByteCount / 2
    }

    /// Halves or doubles the allowance. It grows late, so a client that comes and goes changes nothing.
    /// - Returns: whether it has changed.
    mutating func adapt(toConnectionCount count: Int) -> Bool {
        let (fair, before) = (budgetByteCount / 2 / max(count, 1), byteCount)
        while byteCount > max(fair, Self.least) { byteCount /= 2 }
        while byteCount < Self.unlimited && byteCount * 3 <= fair { byteCount *= 2 }
        return byteCount != before
    }
}

/// What a connection knows about its socket's receive buffer, which fills when the node stops reading.
struct ReceiveBuffer {
    /// The size that `SocketAllowance` has counted.
    var countedByteCount = 0
    var isLocked = false
    private var uncheckedByteCount = 0

    /// Whether enough has arrived for the kernel to have grown the buffer.
    mutating func isDue(after byteCount: Int) -> Bool {
        uncheckedByteCount += byteCount
        if uncheckedByteCount < 32 << 10 { return false }
        uncheckedByteCount = 0
        return true
    }
}

extension Lane {
    /// Divides the memory for sockets anew, after a connection has come or gone.
    func adaptSocketAllowance() {
        guard socketAllowance.adapt(toConnectionCount: connections.count) else { return }
        for connection in connections.all where connection.peerKind == .client {
            connection.applySocketAllowance()
        }
    }
}

extension Connection {
    /// Frees the connection from the limits on the memory of clients, once its peer has proved to be a node.
    public func noteNode() {
        peerKind = .node
        socket?.limitUnsent(byteCount: nil)
        releaseReceiveBuffer()
    }

    /// Only unsent bytes are limited, and not those on their way, so a distant consumer stays fast.
    func applySocketAllowance() {
        guard let socket, !isWithinProcess else { return }
        let allowance = lane.socketAllowance.byteCount
        let unsent = security == nil ? allowance : min(allowance, SocketAllowance.encryptedByteCount)
        socket.limitUnsent(byteCount: unsent < SocketAllowance.unlimited ? unsent : nil)
        if allowance == SocketAllowance.unlimited { releaseReceiveBuffer() }
    }

    /// Stops the growth of the receive buffer while memory is short. Shrinking it would drop packets.
    func checkReceiveBuffer() {
        guard peerKind == .client, lane.socketAllowance.byteCount < SocketAllowance.unlimited,
            settings.socket.receiveBufferByteCount == nil, !isWithinProcess, let socket
        else { return }
        let size = socket.receiveBufferByteCount
        countReceiveBuffer(size)
        lockReceiveBuffer(!lane.socketAllowance.mayGrow(receiveBuffer: size))
    }

    func releaseReceiveBuffer() {
        countReceiveBuffer(0)
        lockReceiveBuffer(false)
    }

    private func countReceiveBuffer(_ size: Int) {
        lane.socketAllowance.receiveBufferByteCount += size - receiveBuffer.countedByteCount
        receiveBuffer.countedByteCount = size
    }

    private func lockReceiveBuffer(_ isLocked: Bool) {
        if isLocked != receiveBuffer.isLocked { socket?.lockReceiveBuffer(isLocked) }
        receiveBuffer.isLocked = isLocked
    }
}

internal import Base
internal import CLinux
internal import Glibc

/// How a connection comes into other hands: those of a C library, or of another thread of this process.
extension Socket {
    /// Duplicates the socket's descriptor; the caller must close the duplicate. The connection stays open
    /// until this object and all duplicates are closed.
    public func duplicatedDescriptor() throws(IOError) -> Int32 {
        let number = descriptor
        return try SystemCall.run(.socket, address) { fcntl(number, F_DUPFD_CLOEXEC, 0) }
    }

    /// Whether it is the second end of a `pair`.
    public var isPaired: Bool { pairAddress != nil }

    /// Shuts down the connection in both directions, for all duplicates too, and wakes threads blocked on it.
    public func disconnect() {
        let number = descriptor
        // It may be at its end already.
        _ = SystemCall.once { shutdown(number, Int32(SHUT_RDWR)) }
    }

    /// Calls that wait throw `wouldBlock` after so long.
    public func setTimeout(milliseconds: Int64) throws(IOError) {
        var limit = timeval()
        let bounded = max(milliseconds, 1)
        limit.tv_sec = Int(bounded / 1000)
        limit.tv_usec = Int(bounded % 1000) * 1000
        let number = descriptor
        let length = socklen_t(MemoryLayout<timeval>.size)
        for option in [SO_RCVTIMEO, SO_SNDTIMEO] {
            _ = try SystemCall.run(.socketOption, address) {
                setsockopt(number, SOL_SOCKET, option, &limit, length)
            }
        }
    }

    /// Two ends of a connection within the process: calls on the first block, those on the second do not.
    /// Nothing of it goes through the network.
    ///
    /// - Parameters:
    ///   - local: what the second end tells as the address that it was reached at.
    ///   - peer: what the second end tells as the address of its peer.
    ///   - peerSubject: the subject of the peer's certificate, which the second end tells too.
    public static func pair(
        local: SocketAddress, peer: SocketAddress, peerSubject: CertificateSubject? = nil
    ) throws(IOError) -> (blocking: Socket, nonBlocking: Socket) {
        ignoreBrokenPipesOnce()
        var numbers: (Int32, Int32) = (-1, -1)
        let kind = Int32(SOCK_STREAM.rawValue) | Int32(SOCK_CLOEXEC.rawValue)
        _ = try SystemCall.run(.socket, peer.description) {
            withUnsafeMutableBytes(of: &numbers) { room in
                guard let start = room.baseAddress else { return Int32(-1) }
                return socketpair(AF_UNIX, kind, 0, start.assumingMemoryBound(to: Int32.self))
            }
        }
        let blocking = Socket(OwnedDescriptor(taking: numbers.0), local)
        let other = Socket(
            OwnedDescriptor(taking: numbers.1), peer, within: local, peerSubject: peerSubject)
        try other.setNonBlocking()
        return (blocking, other)
    }
}

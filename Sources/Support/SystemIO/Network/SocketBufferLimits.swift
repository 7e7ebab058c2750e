internal import Base
internal import Glibc

/// The largest sizes that a program may ask for a socket's buffers: `net.core.wmem_max` and
/// `net.core.rmem_max`.
///
/// The kernel cuts a larger size to the maximum and stops growing the buffer by itself, which it would do far
/// beyond that (`net.ipv4.tcp_wmem`). So asking for much would make a distant connection slow: a size above
/// the maximum is not asked for.
public struct SocketBufferLimits: Sendable {
    public let sendByteCount: Int
    public let receiveByteCount: Int

    /// Found out once, by asking a socket for more than there can be.
    public static let ofKernel = SocketBufferLimits(
        sendByteCount: largest(SO_SNDBUF), receiveByteCount: largest(SO_RCVBUF))

    private static func largest(_ option: Int32) -> Int {
        do throws(IOError) {
            let socket = try Socket.open(SocketAddress(.ipv4Loopback, port: 0), isBlocking: true)
            try socket.setOption(SOL_SOCKET, option, Int32.max)
            // Half of what the kernel reports is for its own bookkeeping.
            return Int(try socket.option(SOL_SOCKET, option)) / 2
        } catch {
            // Nothing is known: sizes are asked for as they are set.
            return .max
        }
    }
}

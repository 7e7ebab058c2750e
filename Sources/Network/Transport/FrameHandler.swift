public import SystemIO

/// Why a connection ended.
public enum CloseReason: Sendable, Equatable, CustomStringConvertible {
    case peerFinished
    case failed(Errno)
    /// The connection's owner closed it. The string is the reason for the log.
    case requested(String)
    case idle
    /// The peer began a frame and did not finish it within the time-out.
    case frameTooSlow
    /// The peer read none of the pending bytes within the stall time-out.
    case stalled
    /// The node ran short of memory for responses, and this connection had many unsent bytes that its peer
    /// was not reading.
    case memoryShort
    /// A frame's length prefix was negative or exceeded the maximum frame size.
    case badLength(Int32)
    /// The file at this path was truncated while a region of it was queued for sending.
    case shortFile(String)
    case http
    case tlsNotConfigured
    /// The peer speaks plain text on a listener with TLS.
    case tlsRequired
    case tlsFailed(TLSFailure)
    case shutdown
    /// An outgoing connection was not established within its time-out.
    case connectTimedOut

    public var description: String {
        switch self {
        case .peerFinished: "the peer closed the connection"
        case .failed(let error): error.description
        case .requested(let words): words
        case .idle: "idle for too long"
        case .frameTooSlow: "a partly received frame was not finished in time"
        case .stalled: "the peer does not read the data sent to it"
        case .memoryShort: "memory is low, and the peer does not read its pending data"
        case .badLength(let length): "a frame of \(length) bytes was announced"
        case .shortFile(let path): "\(path) is shorter than the range to be sent"
        case .http: "an HTTP request was answered"
        case .tlsNotConfigured: "the peer speaks TLS, which this listener does not"
        case .tlsRequired: "the peer does not speak TLS, which this listener requires"
        case .tlsFailed(let failure): "TLS: \(failure)"
        case .shutdown: "shutdown"
        case .connectTimedOut: "the connection attempt timed out"
        }
    }
}

/// Handles the frames that arrive at a listener. Each lane has its own handler, and calls it only on that
/// lane.
public protocol FrameHandler: AnyObject {
    /// Called for a new connection, once its first bytes show that it sends frames and not HTTP.
    func connectionOpened(_ connection: Connection)

    /// Handles a complete frame, without its length prefix. The bytes stay valid as long as `frame` is
    /// retained. Release it soon, because all requests share a limited amount of memory.
    /// - Parameter ticket: the handle for sending the response. Complete it exactly once, now or later.
    func frameArrived(_ frame: BufferSlice, _ ticket: ResponseTicket)

    /// Called once when a connection closes, if `connectionOpened` was called for it. Its unanswered requests
    /// need no response any more.
    func connectionClosed(_ connection: Connection, _ reason: CloseReason)
}

/// Takes over connections whose first bytes are HTTP.
public protocol HTTPHandler: AnyObject, Sendable {
    /// Takes over the non-blocking socket of an HTTP connection, with all input unread. Called on a lane.
    /// - Parameter listener: the name of the listener that accepted the connection.
    func adopt(_ socket: Socket, listener: String)
}

/// The protocol of a connection, detected from its first four bytes.
enum FirstBytes {
    case frames, http, tls, tooFew

    /// Detects the protocol from the first bytes of a connection.
    /// - Parameters:
    ///   - bytes: up to four bytes, big-endian: the first is the highest byte.
    ///   - count: how many of the bytes have arrived.
    static func classify(_ bytes: UInt32, count: Int) -> FirstBytes {
        // Wait for more bytes only if the first one could begin an HTTP method or a TLS handshake.
        if count < 4 {
            let first = UInt8(truncatingIfNeeded: bytes >> 24)
            return first == 0x16 || methods.contains { UInt8($0 >> 24) == first } ? .tooFew : .frames
        }
        if methods.contains(bytes) { return .http }
        // A TLS handshake begins with 0x1603. Read as a frame length, that would be an implausible 352 MiB.
        return bytes >> 16 == 0x1603 ? .tls : .frames
    }

    /// The first four bytes of each HTTP method: GET, HEAD, POST, PUT, DELETE, OPTIONS, PATCH, TRACE,
    /// CONNECT, and PRI of HTTP/2. They cannot be mistaken for a frame length, which would exceed a gigabyte.
    private static let methods: [UInt32] = [
        0x4745_5420, 0x4845_4144, 0x504F_5354, 0x5055_5420, 0x4445_4C45, 0x4F50_5449, 0x5041_5443,
        0x5452_4143, 0x434F_4E4E, 0x5052_4920,
    ]
}

public import SystemIO

/// The kind of peer at the other end of a connection, which decides the memory for its frames.
public enum PeerKind: Sendable, CaseIterable {
    case client
    /// A node of this cluster; for the Swift client, a broker.
    case node
    /// The source of a mirror, whose large responses may take long to arrive.
    case mirror
    /// A peer that has yet to log in.
    case stranger
}

/// The memory for received frames, which all lanes share. It is divided so that no kind of peer can stop
/// another (decision 0009).
public final class FrameMemory: Sendable {
    /// For receives that take many frames at once, and for what a waiting connection has left of them.
    /// Nothing waits for it: when it is used up, connections receive frame by frame.
    public let readAhead: BufferShare
    private let clients: FrameShares
    private let nodes: FrameShares
    private let mirrors: FrameShares
    private let strangers: FrameShares
    let pool: BufferPool

    /// - Parameter keptByteCount: free memory that is not given back to the system.
    public init(limitByteCount: Int, keptByteCount: Int = 16 << 20, laneCount: Int = 1) {
        pool = BufferPool(limitByteCount: limitByteCount, keptByteCount: keptByteCount)
        let sixteenth = limitByteCount / 16
        // A lane fills one buffer of 512 KiB while the requests of the previous one finish.
        readAhead = BufferShare(of: pool, limitByteCount: max(3 * sixteenth, laneCount << 20))
        clients = FrameShares(of: pool, limitByteCount: 8 * sixteenth)
        nodes = FrameShares(of: pool, limitByteCount: 3 * sixteenth)
        mirrors = FrameShares(of: pool, limitByteCount: 2 * sixteenth - sixteenth / 4)
        strangers = FrameShares(of: pool, limitByteCount: sixteenth / 4)
    }

    /// The memory for frames that one receive has not completed.
    public subscript(peer: PeerKind) -> FrameShares {
        switch peer {
        case .client: clients
        case .node: nodes
        case .mirror: mirrors
        case .stranger: strangers
        }
    }

    var limitByteCount: Int { pool.limitByteCount }
    var usedByteCount: Int { pool.usedByteCount }
}

/// Memory for frames by their size, so that slow uploads of large frames leave room for smaller ones.
public struct FrameShares: Sendable {
    /// The shares for small, medium and large frames.
    public let all: [BufferShare]

    /// A request with one batch of the Java client's default size is small.
    private static let smallByteCount = 32 << 10
    private static let mediumByteCount = 256 << 10

    init(of pool: BufferPool, limitByteCount: Int) {
        all = [1, 1, 6].map { BufferShare(of: pool, limitByteCount: limitByteCount / 8 * $0) }
    }

    private func index(for byteCount: Int) -> Int {
        byteCount <= Self.smallByteCount ? 0 : byteCount <= Self.mediumByteCount ? 1 : 2
    }

    var hasWaiters: Bool { all.contains { $0.waitingCount > 0 } }

    /// The share at which a frame waits.
    func share(for byteCount: Int) -> BufferShare { all[index(for: byteCount)] }

    /// Takes a buffer from the frame's share, or else from one for larger frames.
    func acquire(byteCount: Int) -> IOBuffer? {
        for number in index(for: byteCount)..<all.count {
            if let buffer = all[number].acquire(byteCount: byteCount) { return buffer }
        }
        return nil
    }
}

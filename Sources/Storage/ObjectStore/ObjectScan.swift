public import SystemIO

/// A read of consecutive pieces from the start of an object. It needs one request, and memory for one piece.
public final class ObjectScan {
    /// Gets the number and the bytes of a piece, which are valid during the call. A range has no checksum, so
    /// the receiver verifies it. Its error ends the read.
    public typealias Receiver = (Int, BufferSlice) throws(ObjectStoreError) -> Void

    /// Where the next piece begins.
    private(set) var position: Int64 = 0
    /// The receiver's error.
    private(set) var rejection: ObjectStoreError?
    private var byteCounts: ArraySlice<Int>
    private var filledByteCount = 0
    private var requestedPosition: Int64 = 0
    private let buffer: IOBuffer
    private let receiver: Receiver

    public init(byteCounts: [Int], _ receiver: @escaping Receiver) {
        self.byteCounts = byteCounts[...]
        self.receiver = receiver
        buffer = IOBuffer.forJob(byteCount: byteCounts.reduce(1, max))
    }

    /// Whether the receiver has accepted all pieces.
    var isComplete: Bool { byteCounts.isEmpty }

    var shortfall: ObjectStoreError {
        ObjectStoreError(.damaged, "the bytes from \(position) on are incomplete")
    }

    /// For the next piece; nil after the last one.
    var room: BufferSlice? { byteCounts.first.map { BufferSlice(buffer, 0..<$0) } }

    func finishPiece(_ piece: BufferSlice) throws(ObjectStoreError) {
        filledByteCount = 0
        do { try receiver(byteCounts.startIndex, piece) } catch {
            rejection = error
            throw error
        }
        position += Int64(byteCounts.removeFirst())
    }

    /// Drops what a failed request has left of a piece, and returns the Range header for the next request.
    func beginRequest() -> String {
        filledByteCount = 0
        requestedPosition = position
        return "bytes=\(position)-\(position + Int64(byteCounts.reduce(0, +)) - 1)"
    }

    /// Takes the next bytes of the response.
    func receive(_ bytes: RawSpan, contentRange: String?) throws(ObjectStoreError) {
        // The receiver would take other bytes for damage of the object.
        guard contentRange?.hasPrefix("bytes \(requestedPosition)-") == true else {
            throw ObjectStoreError(.damaged, "the answer is not the range from \(requestedPosition)")
        }
        var start = 0
        while start < bytes.byteCount {
            guard let room else { throw ObjectStoreError(.damaged, "the answer is longer than the range") }
            let count = min(room.byteCount - filledByteCount, bytes.byteCount - start)
            buffer.copy(bytes.extracting(start..<start + count), to: filledByteCount)
            start += count
            filledByteCount += count
            if filledByteCount == room.byteCount { try finishPiece(room) }
        }
    }
}

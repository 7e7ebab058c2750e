internal import Base
internal import SystemIO

/// Sending with TLS: what waits is encrypted in records of up to 16 KiB.
extension Connection {
    /// The longest record of TLS.
    private static let recordByteCount = 16 << 10
    /// What is copied together or read from a file at once.
    static let encryptedByteCount = 64 << 10

    /// Sends from the head of the queue as much as the kernel takes.
    ///
    /// After `wouldBlock` OpenSSL holds a record that it has encrypted, and wants the same bytes again. They
    /// are still at the head of the queue, and at least as many follow.
    /// - Returns: `ended` when a file is shorter than it was.
    func sendEncrypted() -> TransferOutcome {
        guard let session, let first = outQueue.first else { return .wouldBlock }
        guard case .bytes(let slice) = first, slice.byteCount - outSkip >= Self.recordByteCount else {
            return sendGathered(session)
        }
        return session.send(
            BufferSlice(slice.buffer, (slice.range.lowerBound + outSkip)..<slice.range.upperBound))
    }

    /// Copies small pieces and parts of files together, so that they share records.
    private func sendGathered(_ session: TLSSession) -> TransferOutcome {
        let room = lane.encryptionRoom
        var filled = 0
        var number = 0
        var skip = outSkip
        while number < outQueue.count && filled < room.byteCount {
            let free = room.byteCount - filled
            switch outQueue[number] {
            case .bytes(let slice):
                // A long piece is encrypted from where it lies.
                if number > 0 && slice.byteCount >= Self.recordByteCount {
                    return send(room, filled, session)
                }
                let count = min(slice.byteCount - skip, free)
                let start = slice.range.lowerBound + skip
                room.copy(BufferSlice(slice.buffer, start..<(start + count)), to: filled)
                filled += count
            case .file(let region):
                let count = min(region.byteCount - skip, free)
                do {
                    let read = try region.file.read(
                        into: room, filled..<(filled + count), at: region.position + Int64(skip))
                    filled += read
                    // The rest, or that there is none, shows with the next call.
                    if read < count { return filled > 0 ? send(room, filled, session) : .ended }
                } catch {
                    return filled > 0 ? send(room, filled, session) : .failed(error.errno)
                }
            }
            skip = 0
            number += 1
        }
        return send(room, filled, session)
    }

    private func send(_ room: IOBuffer, _ byteCount: Int, _ session: TLSSession) -> TransferOutcome {
        session.send(BufferSlice(room, 0..<byteCount))
    }
}

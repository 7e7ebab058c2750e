internal import Base
internal import SystemIO

/// Sending with TLS: the connection's queued output is encrypted into TLS records of up to 16 KiB.
extension Connection {
    /// The maximum payload of a TLS record.
    private static let recordByteCount = 16 << 10
    /// The size of the buffer in which small pieces and file regions are gathered for encryption.
    static let encryptedByteCount = 64 << 10

    /// Whether the queued output is more than one TLS record can take.
    var hasSeveralRecords: Bool {
        var (byteCount, number) = (-outSkip, 0)
        while number < outQueue.count, byteCount <= Self.recordByteCount {
            byteCount += outQueue[number].byteCount
            number += 1
        }
        return byteCount > Self.recordByteCount
    }

    /// Encrypts and sends queued output, as many bytes as the socket accepts.
    ///
    /// After `wouldBlock`, OpenSSL must be called again with the same bytes, because it has already encrypted
    /// them. The next call does that: unsent bytes stay at the front of `outQueue`.
    /// - Returns: `ended` if a queued file region cannot be read because the file was truncated.
    func sendEncrypted() -> TransferOutcome {
        guard let session, let first = outQueue.first else { return .wouldBlock }
        guard case .bytes(let slice) = first, slice.byteCount - outSkip >= Self.recordByteCount else {
            return sendGathered(session)
        }
        return session.send(
            BufferSlice(slice.buffer, (slice.range.lowerBound + outSkip)..<slice.range.upperBound))
    }

    /// Copies small pieces and file regions into one buffer and sends it, so that they share TLS records.
    private func sendGathered(_ session: TLSSession) -> TransferOutcome {
        let room = lane.encryptionRoom
        var filled = 0
        var number = 0
        var skip = outSkip
        while number < outQueue.count && filled < room.byteCount {
            let free = room.byteCount - filled
            switch outQueue[number] {
            case .bytes(let slice):
                // Do not copy a large piece. Send the bytes gathered so far; the next call encrypts the large
                // piece directly from its own buffer.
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
                    // Short read: send the bytes so far. The next call reads the rest or finds the end of the
                    // file.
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

internal import Base
internal import SystemIO

/// The output of a connection that is not yet written to its socket. The type is not copyable, so that its
/// methods borrow the storage instead of retaining it.
struct OutQueue: ~Copyable {
    /// A frame body up to this size is copied into the send buffer, right after its length prefix. Many small
    /// frames can then be sent from one contiguous range of memory.
    static let copiedByteCount = 1024

    private var pieces = Backlog<OutboundPiece>()
    /// How many bytes of the first piece were already sent.
    private(set) var skippedByteCount = 0
    private(set) var memoryByteCount = 0
    /// Total bytes ever queued for sending. `sentByteCount` of them were written to the socket.
    private var queuedByteCount = 0
    private var sentByteCount = 0
    /// The responses that are not completely sent yet, kept to measure how long sending takes. The list stays
    /// short, because the connection stops reading requests when too many bytes are unsent.
    private var unsentResponses = Backlog<UnsentResponse>()

    var count: Int { pieces.count }
    var isEmpty: Bool { pieces.isEmpty }
    var first: OutboundPiece? { pieces.first }
    subscript(number: Int) -> OutboundPiece { _read { yield pieces[number] } }

    /// Queues a frame: the length prefix, then `payload`.
    mutating func appendFrame(_ payload: OutboundPayload, _ arena: inout OutboundArena) {
        if let only = payload.onlyBytes, only.byteCount <= Self.copiedByteCount {
            return appendFrame(copying: only.bytes, &arena)
        }
        let length = arena.allocateSlice(Connection.lengthByteCount)
        length.buffer.storeBigEndian(UInt32(payload.byteCount), at: length.range.lowerBound)
        append(.bytes(length))
        if let first = payload.first { append(first) }
        var number = 0
        while number < payload.rest.count {
            append(payload.rest[number])
            number += 1
        }
    }

    /// Queues a frame with a copy of `bytes`.
    mutating func appendFrame(copying bytes: RawSpan, _ arena: inout OutboundArena) {
        let slice = arena.allocateSlice(Connection.lengthByteCount + bytes.byteCount)
        let start = slice.range.lowerBound
        slice.buffer.storeBigEndian(UInt32(bytes.byteCount), at: start)
        slice.buffer.copy(bytes, to: start + Connection.lengthByteCount)
        append(.bytes(slice))
    }

    mutating func append(_ piece: OutboundPiece) {
        queuedByteCount += piece.byteCount
        guard case .bytes(let slice) = piece else { return pieces.append(piece) }
        memoryByteCount += slice.byteCount
        // Merge slices that are adjacent in the same buffer into one piece.
        if case .bytes(let last) = pieces.last, last.buffer === slice.buffer,
            last.range.upperBound == slice.range.lowerBound
        {
            let both = last.range.lowerBound..<slice.range.upperBound
            pieces[pieces.count - 1] = .bytes(BufferSlice(slice.buffer, both))
        } else {
            pieces.append(piece)
        }
    }

    /// Records when a response was queued, for the send time metric (`Lane.sendTimes`).
    mutating func noteResponse(kind: UInt8, now: UInt64) {
        unsentResponses.append(UnsentResponse(end: queuedByteCount, since: now, kind: kind))
    }

    /// Replaces a file region with its contents.
    mutating func replaceRegion(_ number: Int, with bytes: BufferSlice) {
        pieces[number] = .bytes(bytes)
        memoryByteCount += bytes.byteCount
    }

    mutating func removeSent(_ byteCount: Int, on lane: Lane) {
        lane.counters.bytesOut.add(byteCount)
        sentByteCount += byteCount
        while let response = unsentResponses.first, response.end <= sentByteCount {
            lane.sendTimes.record(Int(lane.now - response.since), row: Int(response.kind))
            _ = unsentResponses.removeFirst()
        }
        var left = byteCount
        while left > 0, !pieces.isEmpty {
            let rest = pieces[0].byteCount - skippedByteCount
            let taken = min(left, rest)
            if pieces[0].isInMemory { memoryByteCount -= taken }
            left -= taken
            if taken == rest {
                _ = pieces.removeFirst()
                skippedByteCount = 0
            } else {
                skippedByteCount += taken
            }
        }
    }

    /// Sends up to `limit` bytes of the file region at the head of the out queue.
    func sendFile(_ socket: Socket, _ region: FileRegion, limit: Int, on lane: Lane) -> TransferOutcome {
        let byteCount = min(region.byteCount - skippedByteCount, limit)
        let position = region.position + Int64(skippedByteCount)
        if Socket.canSend(region.file) {
            let outcome = socket.sendFileNow(region.file, position: position, byteCount: byteCount)
            if Socket.canSend(region.file) { return outcome }
        }
        // Fall back to read and send: sendfile has refused the file, or the file is on a simulated disk.
        let room = lane.arena.allocateSlice(min(byteCount, OutboundArena.largestByteCount))
        do {
            let count = try region.file.read(into: room.buffer, room.range, at: position)
            if count == 0 { return .ended }
            let start = room.range.lowerBound
            lane.scratch.append(BufferSlice(room.buffer, start..<(start + count)))
        } catch {
            return .failed(error.errno)
        }
        let outcome = socket.sendNow(lane.scratch, skip: 0, moreFollows: false)
        lane.scratch.clearForReuse()
        return outcome
    }

    // MARK: TLS

    /// The maximum payload of a TLS record.
    private static let recordByteCount = 16 << 10
    /// The size of the buffer in which small pieces and file regions are gathered for encryption.
    static let encryptedByteCount = 64 << 10

    /// Whether the queued output is more than one TLS record can take.
    var hasSeveralRecords: Bool {
        var (byteCount, number) = (-skippedByteCount, 0)
        while number < pieces.count, byteCount <= Self.recordByteCount {
            byteCount += pieces[number].byteCount
            number += 1
        }
        return byteCount > Self.recordByteCount
    }

    /// Encrypts and sends queued output, as many bytes as the socket accepts.
    ///
    /// After `wouldBlock`, OpenSSL must be called again with the same bytes, because it has already encrypted
    /// them. The next call does that: unsent bytes stay at the front of the queue.
    /// - Returns: `ended` if a queued file region cannot be read because the file was truncated.
    func sendEncrypted(_ session: TLSSession, on lane: Lane) -> TransferOutcome {
        guard let first = pieces.first else { return .wouldBlock }
        guard case .bytes(let slice) = first, slice.byteCount - skippedByteCount >= Self.recordByteCount
        else {
            return sendGathered(session, in: lane.encryptionRoom)
        }
        return session.send(
            BufferSlice(slice.buffer, (slice.range.lowerBound + skippedByteCount)..<slice.range.upperBound))
    }

    /// Copies small pieces and file regions into one buffer and sends it, so that they share TLS records.
    private func sendGathered(_ session: TLSSession, in room: IOBuffer) -> TransferOutcome {
        var filled = 0
        var number = 0
        var skip = skippedByteCount
        while number < pieces.count && filled < room.byteCount {
            let free = room.byteCount - filled
            switch pieces[number] {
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

/// A response that is queued but not yet completely written to the socket.
private struct UnsentResponse {
    /// The value of `queuedByteCount` after the response's last byte was queued.
    let end: Int
    /// When the response was queued, in nanoseconds of the monotonic clock.
    let since: UInt64
    /// The type of the request (its API key), which selects the histogram in `Lane.sendTimes`.
    let kind: UInt8
}

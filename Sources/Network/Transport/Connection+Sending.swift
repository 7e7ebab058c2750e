internal import Base
internal import SystemIO

extension Connection {
    /// A frame body up to this size is copied into the send buffer, right after its length prefix. Many small
    /// frames can then be sent from one contiguous range of memory.
    static let copiedByteCount = 1024
    /// The connection stops reading requests while this many buffers and file regions wait to be sent.
    static let outPieceLimit = 1024
    /// The maximum bytes that one connection sends per turn of the event loop, so that a fast reader of large
    /// responses does not delay other connections.
    static let bytesPerTurn = 4 << 20

    // MARK: Responses

    /// Completes the response to request number `sequence`. It is sent after all earlier responses.
    /// - Parameter payload: nil if the request gets no response.
    func complete(_ sequence: UInt64, _ payload: OutboundPayload?) {
        invariant(lane.isCurrent, "a response is completed on another thread than its connection's lane")
        if phase == .closed { return }
        let isNext = sequence == responses.nextSequence
        // If no earlier response is outstanding, queue this one for sending at once instead of storing it in
        // `responses`.
        if responses.complete(sequence, isNext ? nil : payload) {
            if let payload { enqueueResponse(payload) }
            continueResponses()
        } else {
            // The response must wait for earlier ones. It now occupies memory, while its request no longer
            // does. So check again whether the connection is above or below its memory limit.
            if holdsMuch { lane.sweep(by: deadline) }
            noteResumable()
        }
    }

    func hold(_ sequence: UInt64, _ holder: any TicketHolder, byteCount: Int) {
        invariant(lane.isCurrent, "a ticket is held on another thread than its connection's lane")
        if phase != .closed { responses.hold(sequence, holder, byteCount: byteCount) }
    }

    func complete(_ sequence: UInt64, copying bytes: RawSpan, _ kind: UInt8) {
        invariant(lane.isCurrent, "a response is completed on another thread than its connection's lane")
        if phase == .closed { return }
        if sequence == responses.nextSequence && bytes.byteCount <= Self.copiedByteCount {
            _ = responses.complete(sequence, nil)
            lane.counters.responses.add(1)
            enqueueCopy(bytes)
            noteQueued(kind)
            continueResponses()
        } else {
            let slice = lane.outboundRoom(byteCount: bytes.byteCount)
            slice.buffer.copy(bytes, to: slice.range.lowerBound)
            var payload = OutboundPayload(slice)
            payload.kind = kind
            complete(sequence, payload)
        }
    }

    /// Completes the response to request number `sequence` without copying it.
    /// - Parameter frame: four bytes reserved for the length prefix, followed by the response.
    func complete(_ sequence: UInt64, framed frame: BufferSlice, _ kind: UInt8) {
        invariant(lane.isCurrent, "a response is completed on another thread than its connection's lane")
        if phase == .closed { return }
        let start = frame.range.lowerBound
        let body = (start + Self.lengthByteCount)..<frame.range.upperBound
        guard sequence == responses.nextSequence else {
            var payload = OutboundPayload(BufferSlice(frame.buffer, body))
            payload.kind = kind
            return complete(sequence, payload)
        }
        _ = responses.complete(sequence, nil)
        lane.counters.responses.add(1)
        frame.buffer.storeBigEndian(UInt32(body.count), at: start)
        append(.bytes(frame))
        markDirty()
        noteQueued(kind)
        continueResponses()
    }

    private func continueResponses() {
        while let next = responses.takeNext() { enqueueResponse(next) }
        noteResumable()
        if isDraining { markDirty() }
    }

    private func enqueueResponse(_ payload: OutboundPayload) {
        lane.counters.responses.add(1)
        enqueue(payload)
        noteQueued(payload.kind)
    }

    /// Records when a response was queued, for the send time metric (`Lane.sendTimes`).
    private func noteQueued(_ kind: UInt8) {
        unsentResponses.append(UnsentResponse(end: queuedByteCount, since: lane.now, kind: kind))
    }

    // MARK: The out queue

    /// Adds a frame to the out queue: the length prefix, then `payload`.
    func enqueue(_ payload: OutboundPayload) {
        if let only = payload.onlyBytes, only.byteCount <= Self.copiedByteCount {
            enqueueCopy(only.bytes)
            return
        }
        let length = lane.arena.allocateSlice(Self.lengthByteCount)
        length.buffer.storeBigEndian(UInt32(payload.byteCount), at: length.range.lowerBound)
        append(.bytes(length))
        if let first = payload.first { append(first) }
        var number = 0
        while number < payload.rest.count {
            append(payload.rest[number])
            number += 1
        }
        markDirty()
    }

    /// Queues a frame with a copy of `bytes`.
    private func enqueueCopy(_ bytes: RawSpan) {
        let slice = lane.arena.allocateSlice(Self.lengthByteCount + bytes.byteCount)
        let start = slice.range.lowerBound
        slice.buffer.storeBigEndian(UInt32(bytes.byteCount), at: start)
        slice.buffer.copy(bytes, to: start + Self.lengthByteCount)
        append(.bytes(slice))
        markDirty()
    }

    /// Queues bytes without a length prefix, for HTTP.
    func enqueueRaw(_ bytes: [UInt8]) {
        append(.bytes(BufferSlice(IOBuffer(copying: bytes))))
        markDirty()
    }

    func enqueueRaw(_ slice: BufferSlice) {
        append(.bytes(slice))
        markDirty()
    }

    private func append(_ piece: OutboundPiece) {
        queuedByteCount += piece.byteCount
        guard case .bytes(let slice) = piece else {
            outQueue.append(piece)
            return
        }
        outMemoryByteCount += slice.byteCount
        // Merge slices that are adjacent in the same buffer into one piece.
        if case .bytes(let last) = outQueue.last, last.buffer === slice.buffer,
            last.range.upperBound == slice.range.lowerBound
        {
            let both = last.range.lowerBound..<slice.range.upperBound
            outQueue[outQueue.count - 1] = .bytes(BufferSlice(slice.buffer, both))
        } else {
            outQueue.append(piece)
        }
    }

    private func markDirty() {
        if isDirty { return }
        isDirty = true
        lane.noteDirty(self)
    }

    // MARK: Sending

    /// Sends from the out queue until it is empty, the socket would block or `bytesPerTurn` is reached.
    func flush() {
        isDirty = false
        var left = Self.bytesPerTurn
        var isCorked = false
        while mayCarryFrames && !isBlocked, let socket, let first = outQueue.first {
            if left <= 0 {
                markDirty()
                break
            }
            let outcome: TransferOutcome
            switch first {
            case _ where session != nil:
                // OpenSSL sends each record by itself, which would wake the receiver for every 16 KiB.
                if !isCorked, hasSeveralRecords { isCorked = (try? socket.setCorked(true)) != nil }
                outcome = sendEncrypted()
                if outcome == .ended, case .file(let region) = first {
                    return refuse(.shortFile, .shortFile(region.file.path))
                }
            case .bytes: outcome = sendBytes(socket)
            case .file(let region):
                // Cork the socket (TCP_CORK), so that the end of the file region and the bytes after it go
                // into one packet. An extra packet would wake the receiver an extra time.
                if !isCorked && outQueue.count > 1 { isCorked = (try? socket.setCorked(true)) != nil }
                outcome = sendFile(socket, region, min(region.byteCount - outSkip, left))
                if outcome == .ended { return refuse(.shortFile, .shortFile(region.file.path)) }
            }
            switch outcome {
            case .moved(let count):
                left -= count
                noteSent(count)
            case .wouldBlock:
                block()
            case .ended: close(.peerFinished)
            case .failed(let error): close(session?.failure.map { .tlsFailed($0) } ?? .failed(error))
            }
        }
        if isCorked { _ = try? socket?.setCorked(false) }
        finishFlush()
    }

    /// False until the TCP connection is established and, with TLS, the handshake is done.
    private var mayCarryFrames: Bool { phase != .connecting && phase != .securing }

    private func finishFlush() {
        if phase == .closed || !mayCarryFrames { return }
        if outQueue.isEmpty {
            if closesWhenSent != nil {
                // Shut down only the sending side and let the peer close. Closing first could reset the
                // connection and lose the response in transit.
                session?.finishSending()
                _ = try? socket?.finishSending()
            }
            closeIfDrained()
        }
        relay?.noteSent()
        noteResumable()
    }

    /// Sends the in-memory pieces at the head of the out queue, as many as fit into one system call.
    private func sendBytes(_ socket: Socket) -> TransferOutcome {
        var number = 0
        while number < outQueue.count, lane.scratch.count < Socket.slicesPerSend,
            let slice = bytesToSend(number)
        {
            lane.scratch.append(slice)
            number += 1
        }
        let outcome = socket.sendNow(lane.scratch, skip: outSkip, moreFollows: number < outQueue.count)
        lane.scratch.clearForReuse()
        return outcome
    }

    /// Returns the bytes of entry `number` of `outQueue`; nil if the entry is a file region that must be sent
    /// with sendfile.
    ///
    /// A small file region is read into memory and sent together with its neighbours: a separate system call
    /// and packet would cost both sides more than the copy.
    private func bytesToSend(_ number: Int) -> BufferSlice? {
        switch outQueue[number] {
        case .bytes(let slice): return slice
        case .file(let region):
            if region.byteCount > OutboundArena.largestByteCount { return nil }
            let room = lane.arena.allocateSlice(region.byteCount)
            // If the read fails or is short, leave the region to `sendFile`, which reports the error.
            let count = try? region.file.read(into: room.buffer, room.range, at: region.position)
            if count != region.byteCount { return nil }
            outQueue[number] = .bytes(room)
            outMemoryByteCount += room.byteCount
            return room
        }
    }

    /// Sends up to `byteCount` bytes of the file region at the head of the out queue.
    private func sendFile(_ socket: Socket, _ region: FileRegion, _ byteCount: Int) -> TransferOutcome {
        let position = region.position + Int64(outSkip)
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

    private func noteSent(_ byteCount: Int) {
        lane.counters.bytesOut.add(byteCount)
        noteActivity()
        blockedSince = nil
        sentByteCount += byteCount
        while let response = unsentResponses.first, response.end <= sentByteCount {
            lane.sendTimes.record(Int(lane.now - response.since), row: Int(response.kind))
            _ = unsentResponses.removeFirst()
        }
        var left = byteCount
        while left > 0, !outQueue.isEmpty {
            let rest = outQueue[0].byteCount - outSkip
            let taken = min(left, rest)
            if outQueue[0].isInMemory { outMemoryByteCount -= taken }
            left -= taken
            if taken == rest {
                _ = outQueue.removeFirst()
                outSkip = 0
            } else {
                outSkip += taken
            }
        }
    }

    private func block() {
        isBlocked = true
        if blockedSince == nil {
            blockedSince = lane.now
            lane.sweep(by: deadline)
        }
        awaitWritable()
    }
}

/// A response that is queued but not yet completely written to the socket.
struct UnsentResponse {
    /// The value of `Connection.queuedByteCount` after the response's last byte was queued.
    let end: Int
    /// When the response was queued, in nanoseconds of the monotonic clock.
    let since: UInt64
    /// The type of the request (its API key), which selects the histogram in `Lane.sendTimes`.
    let kind: UInt8
}

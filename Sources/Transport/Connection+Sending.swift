internal import Base
internal import SystemIO

extension Connection {
    /// Bodies of frames up to this length are copied behind their length, so that many of them are sent as
    /// one piece.
    static let copiedByteCount = 1024
    /// Pieces that may wait to be sent; above, nothing more is read.
    static let outPieceLimit = 1024
    /// Bytes of one connection that are sent in one turn, so that a fast reader of large answers does not
    /// hold up the others.
    static let bytesPerTurn = 4 << 20

    // MARK: Responses

    /// - Parameter payload: nil when there is no response.
    func complete(_ sequence: UInt64, _ payload: OutboundPayload?) {
        invariant(lane.isCurrent, "a response is completed on another thread than its connection's lane")
        if phase == .closed { return }
        let isNext = sequence == responses.nextSequence
        // One whose turn has come is not copied into the queue first.
        if responses.complete(sequence, isNext ? nil : payload) {
            if let payload { enqueueResponse(payload) }
            continueResponses()
        } else {
            // It takes memory until its turn comes, and may have given some back.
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

    /// - Parameter frame: a response behind room for its length.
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

    /// A response is queued: its time begins.
    private func noteQueued(_ kind: UInt8) {
        unsentResponses.append(UnsentResponse(end: queuedByteCount, since: lane.now, kind: kind))
    }

    // MARK: The out queue

    /// Queues a frame.
    func enqueue(_ payload: OutboundPayload) {
        if let only = payload.onlyBytes, only.byteCount <= Self.copiedByteCount {
            enqueueCopy(only.bytes)
            return
        }
        let length = lane.arena.take(Self.lengthByteCount)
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
        let slice = lane.arena.take(Self.lengthByteCount + bytes.byteCount)
        let start = slice.range.lowerBound
        slice.buffer.storeBigEndian(UInt32(bytes.byteCount), at: start)
        slice.buffer.copy(bytes, to: start + Self.lengthByteCount)
        append(.bytes(slice))
        markDirty()
    }

    /// Queues bytes that are no frame.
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
        // Neighbours in one buffer are one piece.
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

    /// Sends what the kernel takes now.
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
                outcome = sendEncrypted()
                if outcome == .ended, case .file(let region) = first {
                    return refuse(.shortFile, .shortFile(region.file.path))
                }
            case .bytes: outcome = sendBytes(socket)
            case .file(let region):
                // The end of the frame shares a packet with the end of the file's part: a packet of its own
                // would wake the receiver once more.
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

    /// Not before the connection, and with TLS its handshake, is there.
    private var mayCarryFrames: Bool { phase != .connecting && phase != .securing }

    private func finishFlush() {
        if phase == .closed || !mayCarryFrames { return }
        if outQueue.isEmpty {
            if closesWhenSent != nil {
                // The peer reads to the end before it ends the connection; ending it first could lose the
                // answer on its way.
                session?.finishSending()
                _ = try? socket?.finishSending()
            }
            closeIfDrained()
        }
        relay?.noteSent()
        noteResumable()
    }

    /// Sends the bytes at the head of the queue, as many pieces as one call takes.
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

    /// A piece of the queue as bytes; nil for a part of a file that is sent from where it lies.
    ///
    /// A small part is read into memory, so that it goes out together with what is around it: a call and a
    /// packet for each would cost both sides more than the copy.
    private func bytesToSend(_ number: Int) -> BufferSlice? {
        switch outQueue[number] {
        case .bytes(let slice): return slice
        case .file(let region):
            if region.byteCount > OutboundArena.largestByteCount { return nil }
            let room = lane.arena.take(region.byteCount)
            // What cannot be read is left to be sent from the file, which finds out why.
            let count = try? region.file.read(into: room.buffer, room.range, at: region.position)
            if count != region.byteCount { return nil }
            outQueue[number] = .bytes(room)
            outMemoryByteCount += room.byteCount
            return room
        }
    }

    /// Sends of the file at the head of the queue.
    private func sendFile(_ socket: Socket, _ region: FileRegion, _ byteCount: Int) -> TransferOutcome {
        let position = region.position + Int64(outSkip)
        if Socket.canSend(region.file) {
            let outcome = socket.sendFileNow(region.file, position: position, byteCount: byteCount)
            if Socket.canSend(region.file) { return outcome }
        }
        // A file that sendfile refuses, or that the kernel does not know, as of a simulated disk.
        let room = lane.arena.take(min(byteCount, OutboundArena.largestByteCount))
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

/// A response that the kernel has not taken to its end.
struct UnsentResponse {
    /// `Connection.queuedByteCount` with its last byte.
    let end: Int
    /// When it was queued.
    let since: UInt64
    /// See `ResponseTicket.kind`.
    let kind: UInt8
}

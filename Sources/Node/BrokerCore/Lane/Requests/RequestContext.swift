package import Base
package import KafkaProtocol
package import RaftController
internal import Security
internal import SystemIO
package import Transport

/// A request on its way to its answer: the caller, the header, and the ticket for the response. It does not
/// hold the bytes of the request, so it may wait for long. A class, because it goes from hand to hand.
package final class RequestContext: @unchecked Sendable {
    // @unchecked: changed by `make` and `setRetryToken` only, before other threads refer to it. Only the
    // connection's lane uses `clientNumber` and `sentByteCount`.

    /// About the memory that one takes.
    private static let memoryByteCount = 256

    /// The lane of the connection.
    package let broker: BrokerLane
    /// The name of the listener that the request arrived at.
    package private(set) var listener: String
    package private(set) var caller: Caller
    package private(set) var header: RequestHeader
    package private(set) var ticket: ResponseTicket
    /// The size of the whole request.
    package private(set) var byteCount: Int
    /// When the turn began in which the request came, on the lane's clock.
    package private(set) var arrival: UInt64
    /// Where the request and its response are counted.
    var clientNumber: ClientNumber
    /// The size of the response with its length prefix, until `noteResponse` has counted it.
    var sentByteCount = 0
    /// How long the client is paused for this produce request, which was counted on arrival.
    private let producePause: QuotaPause
    /// The header of the Envelope in which another node has forwarded the request.
    private let envelope: RequestHeader?
    /// Nil unless the request is traced.
    let span: (any TracedRequest)?

    init(
        broker: BrokerLane, listener: String, caller: Caller, header: RequestHeader, ticket: ResponseTicket,
        byteCount: Int, client: ClientNumber = .unlisted, arrival: UInt64? = nil,
        producePause: QuotaPause = .zero, envelope: RequestHeader? = nil, span: (any TracedRequest)? = nil
    ) {
        self.arrival = arrival ?? broker.core.lane.now
        self.broker = broker
        self.listener = listener
        self.caller = caller
        self.header = header
        self.ticket = ticket.counted(as: header)
        self.byteCount = byteCount
        clientNumber = client
        self.producePause = producePause
        self.envelope = envelope
        self.span = span
    }

    /// The context of a request that has just arrived, in the memory of an earlier one if that is free.
    @inline(__always)
    static func make(
        broker: BrokerLane, listener: String, caller: Caller, header: RequestHeader, ticket: ResponseTicket,
        byteCount: Int, client: ClientNumber, span: (any TracedRequest)?
    ) -> RequestContext {
        guard span == nil, var context = broker.memory.contexts.popLast(), isKnownUniquelyReferenced(&context)
        else {
            return RequestContext(
                broker: broker, listener: listener, caller: caller, header: header, ticket: ticket,
                byteCount: byteCount, client: client, span: span)
        }
        context.listener = listener
        context.caller = caller
        context.header = header
        context.ticket = ticket.counted(as: header)
        context.byteCount = byteCount
        context.clientNumber = client
        context.arrival = broker.core.lane.now
        return context
    }

    /// For a request that is about to be forwarded.
    func setRetryToken(_ token: UInt64) { caller = caller.with(retryToken: token) }

    /// Leaves the memory to a later request. The ticket is completed, or its connection is closed.
    func retire() {
        guard span == nil, producePause.milliseconds == 0, envelope == nil else { return }
        broker.memory.contexts.keep(self, byteCount: Self.memoryByteCount)
    }

    /// The context of the request inside an Envelope, of which this is the context. Its answer is returned in
    /// another Envelope.
    package func opened(_ header: RequestHeader, from caller: Caller, byteCount: Int) -> RequestContext {
        RequestContext(
            broker: broker, listener: listener, caller: caller, header: header, ticket: ticket,
            byteCount: byteCount, arrival: arrival, envelope: self.header)
    }

    package var version: Int16 { header.apiVersion }
    package var connection: Connection { ticket.connection }
    package var core: LaneCore { broker.core }
    package var isForwarded: Bool { envelope != nil }

    /// For commands that could lock other nodes out.
    package var connectedNodes: ConnectedNodes {
        ConnectedNodes(broker.siblings.nodeConnections.nodes, policy: broker.accessPolicy ?? AccessPolicy())
    }

    /// Has this node's controller decide a command for the request, see `ControllerAccess.submit`.
    package func submit<Command: ControllerCommand>(
        _ command: Command, _ options: ControllerCommandOptions<Command> = ControllerCommandOptions(),
        completion: @escaping @Sendable (CommandAnswer<Command.Outcome>) -> Void
    ) {
        broker.controller.submit(command, options, for: caller, on: core.lane, completion: completion)
    }

    /// Answers, exactly once and on the connection's lane. A client that exceeds a quota is told so and
    /// paused.
    package func respond(_ body: some ResponseMessage) {
        noteErrors(body)
        if broker.quotas.isActive {
            let pause = pauseForQuota()
            if pause.milliseconds > 0 { return respond(body, pausing: pause) }
        }
        send(body)
    }

    /// As `respond`, for a request that the quota for new and deleted partitions may pause too.
    package func respond(_ body: some ResponseMessage, pausingAtLeast milliseconds: Int64) {
        noteErrors(body)
        let pause = QuotaPause(milliseconds, .mutation).or(broker.quotas.isActive ? pauseForQuota() : .zero)
        pause.milliseconds > 0 ? respond(body, pausing: pause) : send(body)
    }

    /// Answers, and reads nothing more from the connection for so long.
    package func respond(_ body: some ResponseMessage, pausing pause: QuotaPause) {
        throttle(pause, isCounted: producePause.milliseconds == 0)
        guard var told = body as? any ThrottledResponse else { return send(body) }
        told.throttleTimeMilliseconds = Int32(clamping: pause.milliseconds)
        send(told)
    }

    /// As `respond`, for a response that may be large. A worker then builds and encodes it.
    /// - Parameters:
    ///   - itemCount: about how many entries `build` looks at.
    ///   - build: must read only immutable snapshots, and nothing of the lane.
    package func respond<Body: ThrottledResponse & CodedResponse & SendableMetatype>(
        itemCount: Int, on worker: BlockingResource = .listings, _ build: @escaping @Sendable () -> Body
    ) {
        guard itemCount > SlicedWork.sliceBudget, envelope == nil else { return respond(build()) }
        let pause = broker.quotas.isActive ? pauseForQuota() : .zero
        let job = ResponseJob(header, pauseMilliseconds: pause.milliseconds, core.lane.timeSource)
        ticket.hold(job, byteCount: itemCount * ResponseJob.itemByteCount)
        broker.awaitWorker(worker, { job.run(build) }) { [self] outcome in
            guard let outcome else { return }
            broker.quotas.count(nanoseconds: outcome.nanoseconds, for: caller, now: core.lane.now)
            if let error = outcome.failure { return broker.encoder.fail(self, error) }
            noteErrors(outcome.errorCodes)
            throttle(pause)
            let writer = outcome.writer
            let bytes = writer.span
            ticket.complete(copying: bytes.extracting(MessageWriter.lengthPrefixByteCount..<bytes.byteCount))
            sentByteCount = bytes.byteCount
            noteResponse()
        }
    }

    /// As `respond`, for a request without a response.
    func completeWithoutResponse() {
        if broker.quotas.isActive { throttle(pauseForQuota(), isCounted: producePause.milliseconds == 0) }
        ticket.completeWithoutResponse()
        noteResponse()
    }

    /// The ticket is completed.
    package func noteResponse() {
        core.metrics.noteResponse(
            ticket.kind, arrival: arrival, turn: core.lane.now, byteCount: sentByteCount, clientNumber)
        sentByteCount = 0
        span?.end(self)
    }

    private func noteErrors<Body: ResponseMessage>(_ body: Body) {
        // Says that there are none, and is too frequent to be asked.
        if Body.self == ProduceAcknowledgement.self { return }
        guard let coded = body as? any CodedResponse else { return }
        noteErrors(coded.errorCodes)
    }

    private func noteErrors(_ codes: [ErrorCode]) {
        countErrors(codes)
        span?.noteErrors(codes)
        if codes.first == .groupMaxSizeReached {
            core.limitRefusals.fullGroup = (header.apiKey, core.lane.now)
        }
    }

    /// Counts a produce request, and reads no further one while its client is over the quota.
    /// - Returns: the context to go on with.
    func countingProduced() -> RequestContext {
        let pause = broker.quotas.pause(caller, producedByteCount: byteCount, now: core.lane.now)
        throttle(pause)
        return RequestContext(
            broker: broker, listener: listener, caller: caller, header: header, ticket: ticket,
            byteCount: byteCount, client: clientNumber, arrival: arrival, producePause: pause,
            envelope: envelope, span: span)
    }

    private func pauseForQuota() -> QuotaPause {
        let pause = broker.quotas.pause(caller, now: core.lane.now)
        // Pausing another node would hold up elections, heartbeats or replication for all clients.
        return pause.milliseconds > producePause.milliseconds && !isFromNode ? pause : producePause
    }

    private func send(_ body: some ResponseMessage) {
        broker.encoder.encode(body, for: self) { bytes, splices in
            invariant(splices.isEmpty, "a response with record batches but without their files")
            guard let envelope else {
                noteSent(bytes, splices)
                ticket.complete(copying: bytes)
                return noteResponse()
            }
            let outer = RequestContext(
                broker: broker, listener: listener, caller: caller, header: envelope, ticket: ticket,
                byteCount: byteCount, arrival: arrival)
            var response = EnvelopeResponse(responseData: [UInt8](copying: bytes))
            response.unknownTaggedFields = [MetadataOffsetField.make(core.metadataOffset)]
            outer.send(response)
        }
    }

    /// Answers with a response whose record batches lie in files: the token of each splice is an index of
    /// `regions`. Quotas are checked by the calling handler.
    func respond(_ body: some ResponseMessage, regions: [FileRegion]) {
        span?.noteFetched(regions)
        if regions.isEmpty { return send(body) }
        broker.encoder.encode(body, for: self) { bytes, splices in
            noteSent(bytes, splices)
            if let frame = joined(bytes, splices, regions) {
                ticket.complete(framed: frame)
                return noteResponse()
            }
            let own = core.lane.outboundRoom(byteCount: bytes.byteCount)
            own.buffer.copy(bytes, to: own.range.lowerBound)
            var payload = exchange(&broker.encoder.payload, with: OutboundPayload())
            payload.append(own, splicing: splices) {
                // Splices count the length prefix, which is not part of the payload.
                ($0.position - MessageWriter.lengthPrefixByteCount, regions[$0.token])
            }
            ticket.complete(payload)
            payload.removeAll()
            broker.encoder.payload = payload
            noteResponse()
        }
    }

    /// Larger responses are sent in pieces.
    private static let joinedByteCount = 16 << 10

    /// A small response with its record batches, read from their files: one piece to send costs less than
    /// several. Nil for a larger one, or if a file cannot be read: sending from the file finds out why.
    private func joined(_ bytes: RawSpan, _ splices: [Splice], _ regions: [FileRegion]) -> BufferSlice? {
        var byteCount = ResponseTicket.lengthByteCount + bytes.byteCount
        for region in regions { byteCount += region.byteCount }
        if byteCount > Self.joinedByteCount { return nil }
        let frame = core.lane.outboundRoom(byteCount: byteCount)
        var position = frame.range.lowerBound + ResponseTicket.lengthByteCount
        var copied = 0
        for splice in splices {
            // Splices count the length prefix, which is not part of `bytes`.
            let next = splice.position - MessageWriter.lengthPrefixByteCount
            frame.buffer.copy(bytes.extracting(copied..<next), to: position)
            position += next - copied
            copied = next
            let region = regions[splice.token]
            let room = position..<(position + region.byteCount)
            let count = try? region.file.read(into: frame.buffer, room, at: region.position)
            if count != region.byteCount { return nil }
            position = room.upperBound
        }
        frame.buffer.copy(bytes.extracting(copied..<bytes.byteCount), to: position)
        return frame
    }

    /// Writes one line to the log. Their number per minute is limited.
    func logRefusal(_ event: StaticString, _ level: LogLevel = .info, _ fields: @autoclosure () -> [LogField])
    {
        let log = isFromNode ? broker.nodeRefusals : broker.refusals
        log.write(
            level, event, now: core.lane.now,
            [
                LogField("peer", connection.peer), LogField("client", caller.clientID),
                LogField("request", header.name),
            ] + (caller.principal == .anonymous ? [] : [LogField("principal", caller.principal)]) + fields())
    }
}

extension ResponseTicket {
    /// The same ticket, whose response is counted for the API of `header`.
    fileprivate func counted(as header: RequestHeader) -> ResponseTicket {
        var ticket = self
        ticket.kind = UInt8(truncatingIfNeeded: header.rawAPIKey)
        return ticket
    }
}

extension RequestHeader {
    /// For log lines: `produce v9`.
    package var name: String { (apiKey.map { "\($0)" } ?? "key \(rawAPIKey)") + " v\(apiVersion)" }
}

extension RequestContext {
    /// Whether an error is no refusal: the REST interface finds a leader by asking this node first.
    package func isLeaderProbe(_ error: ErrorCode) -> Bool {
        error == .notLeaderOrFollower && connection.isWithinProcess
    }

    /// As `logRefusal`, with the fields in braces.
    package func logRefusal(_ event: StaticString, _ level: LogLevel = .info, fields: () -> [LogField]) {
        logRefusal(event, level, fields())
    }
}

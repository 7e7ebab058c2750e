public import KafkaProtocol
public import SystemIO
public import Transport

/// One request to a node and its response. On the link's lane.
///
/// | state | left when |
/// | --- | --- |
/// | waiting | the connection is ready, or the request times out |
/// | in flight | the response comes, the connection is lost, or the request times out |
/// | done | never |
open class Exchange: TimerHandler {
    enum State { case waiting, inFlight, done }

    public let api: APIKey
    /// The versions that this client supports.
    public let ours: ClosedRange<Int16>
    /// The time-out. It begins again with each part of a response, see `LinkConfiguration.hasFixedTimeOuts`.
    public let milliseconds: Int64
    /// Called once a request without a response was sent: Produce with acks=0.
    let sent: (() -> Void)?
    var state = State.waiting
    /// Set before the request is encoded, like the version.
    public internal(set) var correlationID: Int32 = 0
    public internal(set) var version: Int16 = 0
    var timer: TimerID?
    /// Progress moves it, and the timer follows when it fires.
    var deadline: UInt64 = 0
    weak var connection: NodeLink?

    public init(
        _ api: APIKey, _ ours: ClosedRange<Int16>, milliseconds: Int64, sent: (() -> Void)? = nil
    ) {
        self.api = api
        self.ours = ours
        self.milliseconds = milliseconds
        self.sent = sent
    }

    /// Writes the request as a frame.
    open func encode(into writer: inout MessageWriter, clientID: String) throws(ProtocolError) {}

    /// The bytes for a splice of the writer.
    open func piece(_ token: Int) -> BufferSlice? { nil }

    /// Receives the response, a frame without its length.
    open func succeed(_ frame: BufferSlice, from node: String) {}

    /// Called when a part of the response, or of one before it, has arrived.
    open func noteProgress() {}

    /// Called when there will be no response.
    open func fail(_ error: LinkError) {}

    /// Called instead of `fail` when no connection could be opened.
    open func fail(_ error: LinkError, connecting failure: ConnectFailure) { fail(error) }

    /// Fails the exchange because its response cannot be read.
    public final func failToDecode(_ reason: any Error, from node: String) {
        let error = LinkError.malformed(node: node, api: api, reason: "\(reason)")
        fail(connection?.noting(error, of: api) ?? error)
    }

    /// The encoded request without its length prefix, with the spliced record bytes in their places.
    final func payload(of writer: MessageWriter, _ lane: Lane) -> OutboundPayload {
        var payload = OutboundPayload()
        var position = MessageWriter.lengthPrefixByteCount
        func append(to end: Int) {
            if end == position { return }
            let room = lane.outboundRoom(byteCount: end - position)
            room.buffer.copy(writer.span.extracting(position..<end), to: room.range.lowerBound)
            payload.append(room)
            position = end
        }
        for splice in writer.splices {
            append(to: splice.position)
            if let piece = piece(splice.token) { payload.append(piece) }
        }
        append(to: writer.span.byteCount)
        return payload
    }

    final func startTimer(on lane: Lane) {
        deadline = lane.moment(afterMilliseconds: milliseconds)
        timer = lane.schedule(at: deadline, self)
    }

    /// Fires when the request times out.
    public func timerFired(_ tag: UInt64) {
        timer = nil
        connection?.timeOut(self)
    }
}

/// An exchange for one type of request.
public final class TypedExchange<Request: RequestMessage>: Exchange {
    private let request: Request
    private let adapt: ((inout Request, Int16) -> Void)?
    private let pieces: [BufferSlice]
    private var completion: ((Result<Answer<Request.Response>, LinkError>) -> Void)?

    /// - Parameters:
    ///   - adapt: changes the request for the version that both sides support. Needed for requests that say
    ///     the same in different fields, depending on the version.
    ///   - pieces: record bytes, by the tokens of the request.
    ///   - milliseconds: time-out; a request that times out ends its connection.
    ///   - sent: called instead of `completion` if the request has no response.
    public init(
        _ request: Request, versions: ClosedRange<Int16>, adapt: ((inout Request, Int16) -> Void)? = nil,
        pieces: [BufferSlice], milliseconds: Int64, sent: (() -> Void)?,
        _ completion: @escaping (Result<Answer<Request.Response>, LinkError>) -> Void
    ) {
        self.request = request
        self.adapt = adapt
        self.pieces = pieces
        self.completion = completion
        super.init(Request.apiKey, versions, milliseconds: milliseconds, sent: sent)
    }

    /// Writes the request in the version that both sides support.
    public override func encode(into writer: inout MessageWriter, clientID: String) throws(ProtocolError) {
        guard let adapt else {
            return try writer.writeRequest(
                request, version: version, correlationID: correlationID, clientID: clientID)
        }
        var adapted = request
        adapt(&adapted, version)
        try writer.writeRequest(
            adapted, version: version, correlationID: correlationID, clientID: clientID)
    }

    /// The record bytes for a token.
    public override func piece(_ token: Int) -> BufferSlice? {
        pieces.indices.contains(token) ? pieces[token] : nil
    }

    /// Decodes the response and passes it to the completion.
    public override func succeed(_ frame: BufferSlice, from node: String) {
        do {
            let header = try ResponseHeader(parsing: frame.bytes, apiKey: api, version: version)
            let body = try Request.Response(
                decoding: frame.bytes, version: version, from: header.bodyPosition)
            connection?.hold(milliseconds: ThrottleTime.milliseconds(of: body, version: version))
            finish(.success(Answer(body: body, frame: frame, version: version, node: node)))
        } catch {
            failToDecode(error, from: node)
        }
    }

    /// Passes the error to the completion.
    public override func fail(_ error: LinkError) { finish(.failure(error)) }

    private func finish(_ result: Result<Answer<Request.Response>, LinkError>) {
        let completion = self.completion
        self.completion = nil
        completion?(result)
    }
}

/// A decoded response with its frame.
public struct Answer<Body: ResponseMessage> {
    public let body: Body
    /// The response as received; record bytes of the body are ranges of it.
    public let frame: BufferSlice
    public let version: Int16
    /// Name of the node for messages.
    public let node: String
    /// The ID of that node. A caller that chooses among nodes sets it.
    public var nodeID: Int32?
}

internal import Base
public import SystemIO

/// A long-running request, such as a waiting fetch, that must be notified if its connection closes. It
/// registers with `ResponseTicket.hold`.
public protocol TicketHolder: AnyObject {
    /// Called once, on the connection's lane, when the connection has closed and needs no response any more.
    func connectionEnded()
}

/// The handle for responding to one request. Responses are sent in request order, regardless of the order in
/// which their tickets are completed.
///
/// Complete a ticket exactly once, now or later, on the connection's lane (thread). A ticket that is never
/// completed blocks all later responses of the connection. Completing it after the connection has closed does
/// nothing.
public struct ResponseTicket: Sendable {
    public let connection: Connection
    let sequence: UInt64
    /// The type of the request, for metrics; the broker sets it to the API key. It selects the histogram in
    /// `Lane.sendTimes` that records how long sending the response takes.
    public var kind = UInt8.max

    init(connection: Connection, sequence: UInt64) {
        self.connection = connection
        self.sequence = sequence
    }

    /// The lane on which the ticket must be completed. Other threads use `submit` or `completeFromAnyLane`.
    public var lane: Lane { connection.lane }

    /// Sends `payload` as the response, after all earlier responses of the connection.
    public func complete(_ payload: OutboundPayload) {
        var payload = payload
        payload.kind = kind
        connection.complete(sequence, payload)
    }

    /// Sends a copy of `bytes` as the response's frame.
    public func complete(copying bytes: RawSpan) {
        connection.complete(sequence, copying: bytes, kind)
    }

    /// Sends a response without copying it. `frame` must begin with `lengthByteCount` bytes that are reserved
    /// for the length prefix.
    public func complete(framed frame: BufferSlice) { connection.complete(sequence, framed: frame, kind) }

    /// The bytes that `complete(framed:)` needs reserved before a response, for its length prefix.
    public static let lengthByteCount = Connection.lengthByteCount

    /// Registers a long-running request, such as a waiting fetch. `holder` is notified if the connection
    /// closes before the response is complete. `byteCount` is the memory that the request occupies. It counts
    /// towards the connection's memory limit until the response is complete.
    public func hold(_ holder: any TicketHolder, byteCount: Int) {
        connection.hold(sequence, holder, byteCount: byteCount)
    }

    /// Runs `work` once all earlier responses of the connection are complete, and never if it closes first.
    /// - Parameter byteCount: the memory that the request occupies, as in `hold`.
    public func afterEarlierResponses(byteCount: Int, _ work: @escaping () -> Void) {
        if connection.isClosed { return }
        if sequence == connection.responses.nextSequence { return work() }
        connection.responses.postpone(PostponedRequest(sequence, work), byteCount: byteCount)
    }

    /// Completes a request that gets no response, such as a produce request with acks=0.
    public func completeWithoutResponse() { connection.complete(sequence, nil) }

    /// Like `complete`, but may be called from any thread.
    /// - Returns: false if the lane has stopped or its inbox is full.
    @discardableResult
    public func completeFromAnyLane(_ payload: OutboundPayload) -> Bool {
        if lane.isCurrent {
            complete(payload)
            return true
        }
        return lane.submit { complete(payload) }
    }
}

/// A request that is handled only when its response is the next to be sent.
final class PostponedRequest: TicketHolder, TimerHandler {
    let sequence: UInt64
    private var work: (() -> Void)?

    init(_ sequence: UInt64, _ work: @escaping () -> Void) {
        self.sequence = sequence
        self.work = work
    }

    func timerFired(_ tag: UInt64) { work.take()?() }

    func connectionEnded() { work = nil }
}

/// Keeps the responses of one connection in request order. Each request has a slot until its response and all
/// earlier ones are complete.
struct ResponseQueue {
    private enum Place {
        case waiting
        /// Waiting, and registered with `hold`.
        case held(any TicketHolder, byteCount: Int)
        case completed(OutboundPayload)
        case withoutResponse
    }

    private var places = Backlog<Place>()
    private var postponed: [PostponedRequest] = []
    /// The sequence number of the oldest request in the queue.
    private var head: UInt64 = 0
    /// The memory of responses that wait for an earlier one, plus the memory registered with `hold`.
    private(set) var memoryByteCount = 0

    /// The number of requests whose response is not complete yet, or waits for an earlier response.
    var count: Int { places.count }

    /// The sequence number of the response that must be sent next.
    var nextSequence: UInt64 { head }

    /// Adds a slot for a new request at the end of the queue.
    /// - Returns: the request's sequence number.
    mutating func add() -> UInt64 {
        places.append(.waiting)
        return head + UInt64(places.count - 1)
    }

    /// Registers request number `sequence` as long-running, with the memory that it occupies and the object
    /// to notify if the connection closes. Does nothing if the response is already complete.
    mutating func hold(_ sequence: UInt64, _ holder: any TicketHolder, byteCount: Int) {
        guard sequence >= head, let known = heldByteCount(Int(sequence - head)) else { return }
        places[Int(sequence - head)] = .held(holder, byteCount: byteCount)
        memoryByteCount += byteCount - known
    }

    mutating func postpone(_ request: PostponedRequest, byteCount: Int) {
        hold(request.sequence, request, byteCount: byteCount)
        postponed.append(request)
    }

    /// Removes and returns the postponed request whose turn has come.
    mutating func takePostponed() -> PostponedRequest? {
        guard let place = postponed.firstIndex(where: { [head] in $0.sequence == head }) else { return nil }
        return postponed.remove(at: place)
    }

    /// The memory that is registered for the request in slot `number`; nil if its response is complete.
    private func heldByteCount(_ number: Int) -> Int? {
        switch places[number] {
        case .waiting: 0
        case .held(_, let byteCount): byteCount
        case .completed, .withoutResponse: nil
        }
    }

    /// Completes the response to request `sequence`. Traps if it was already completed.
    /// - Parameter payload: nil if the request gets no response.
    /// - Returns: true if the request is the oldest. Then its slot is removed, and the caller sends the
    ///   payload.
    mutating func complete(_ sequence: UInt64, _ payload: OutboundPayload?) -> Bool {
        invariant(
            sequence >= head && sequence - head < UInt64(places.count),
            "response \(sequence) is completed for a second time")
        let number = Int(sequence - head)
        guard let held = heldByteCount(number) else {
            invariantFailed("response \(sequence) is completed for a second time")
        }
        memoryByteCount -= held
        if number == 0 {
            _ = places.removeFirst()
            head += 1
            return true
        }
        places[number] = payload.map { .completed($0) } ?? .withoutResponse
        memoryByteCount += payload?.memoryByteCount ?? 0
        return false
    }

    /// Removes and returns the oldest response if it is complete. Skips requests that get no response.
    mutating func takeNext() -> OutboundPayload? {
        while let first = places.first {
            switch first {
            case .waiting, .held: return nil
            case .completed(let payload):
                _ = places.removeFirst()
                head += 1
                memoryByteCount -= payload.memoryByteCount
                return payload
            case .withoutResponse:
                _ = places.removeFirst()
                head += 1
            }
        }
        return nil
    }

    /// Empties the queue when the connection closes.
    /// - Returns: the long-running requests, which the caller must notify of the close.
    mutating func removeAll() -> [any TicketHolder] {
        var holders: [any TicketHolder] = []
        for number in 0..<places.count {
            if case .held(let holder, _) = places[number] { holders.append(holder) }
        }
        head += UInt64(places.count)
        places.removeAll()
        postponed = []
        memoryByteCount = 0
        return holders
    }
}

internal import Base
internal import KafkaProtocol
internal import RecordFormat
internal import SystemIO

/// A request to the broker that leads a partition, this one or another.
///
/// This node is always asked first, because only it can check the caller's permissions and count quotas.
struct LeaderQuestion<Request: RequestMessage> where Request.Response: CodedResponse {
    /// The response, and the bytes that it was read from.
    typealias Answer = (Request.Response, BufferSlice)

    let partition: TopicPartition
    let request: Request
    let version: Int16
    let call: Call
    /// Whether the response says that its broker is not the leader and has done nothing. Only then is the
    /// request sent again.
    let isElsewhere: (Request.Response) -> Bool

    /// How long to wait for a leader: longer than an election takes.
    private static var electionNanoseconds: UInt64 { 3_000_000_000 }
    private static var retryMilliseconds: Int64 { 20 }

    func ask() throws(RequestRefusal) -> CallStep<Answer> {
        try ask(since: call.server.timeSource.monotonicNanoseconds())
    }

    private func ask(since start: UInt64) throws(RequestRefusal) -> CallStep<Answer> {
        try call.begin(request, version: version).then {
            (own: Answer) throws(RequestRefusal) -> CallStep<Answer> in
            if !isElsewhere(own.0) { return .done(own) }
            return try askOther().then { (other: Answer?) throws(RequestRefusal) -> CallStep<Answer> in
                if let other, !isElsewhere(other.0), !Self.lacksTopic(other.0) { return .done(other) }
                let now = call.server.timeSource.monotonicNanoseconds()
                if now - start > Self.electionNanoseconds { return .done(own) }
                return .waiting(CallWait(for: nil, atMostMilliseconds: Self.retryMilliseconds)) {
                    (end: CallWait.End) throws(RequestRefusal) -> CallStep<Answer> in
                    if end == .stopping { throw .stopping }
                    return try ask(since: start)
                }
            }
        }
    }

    /// The leader of a new partition may learn of it later than this node.
    private static func lacksTopic(_ response: Request.Response) -> Bool {
        response.errorCodes.contains { $0 == .unknownTopicOrPartition || $0 == .unknownTopicID }
    }

    /// Nil if no other broker is known to lead the partition.
    private func askOther() throws(RequestRefusal) -> CallStep<Answer?> {
        guard let arrival = try? EventDescriptor() else {
            throw .unavailable("The node has no file descriptor left.", hint: "Try again later.")
        }
        let found = Locked<ForwardingResult<Request.Response>?>(nil)
        let milliseconds = call.answerMilliseconds
        try call.node().forward(request, toLeaderOf: partition, version: version, milliseconds: milliseconds)
        {
            answer in
            found.withLock { $0 = answer }
            arrival.signal()
        }
        return .waiting(CallWait(for: arrival, atMostMilliseconds: milliseconds)) {
            (_: CallWait.End) throws(RequestRefusal) -> CallStep<Answer?> in
            switch found.withLock({ $0 }) {
            case .response(let response, let frame): return .done((response, frame))
            case .noOtherLeader: return .done(nil)
            case .silence(let broker): throw unanswered(by: "Broker \(broker), which leads \(partition),")
            case nil: throw unanswered(by: "The leader of \(partition)")
            }
        }
    }

    private func unanswered(by leader: String) -> RequestRefusal {
        .unanswered(
            Request.apiKey, "\(leader) has not responded; the request may still take effect.",
            hint: "Check whether it did, then try again.")
    }
}

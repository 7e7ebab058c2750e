internal import SystemIO

/// What a request waits for without a thread.
struct CallWait: Sendable {
    enum End: Sendable {
        case readable, timedOut
        /// The server stops, and waits no longer.
        case stopping
    }

    /// The wait ends when it can be read; nil: a pause.
    let source: (any Pollable)?
    let nanoseconds: UInt64

    init(for source: (any Pollable)?, atMostMilliseconds milliseconds: Int64) {
        self.source = source
        nanoseconds = .nanoseconds(milliseconds: UInt32(clamping: milliseconds))
    }
}

/// A result of a handler, or what the handler has to wait for and how it goes on afterwards.
///
/// Requests that may take as long as their clients or the replicas like (long polls, writes) return a wait to
/// `CallScheduler`, and their thread serves other requests meanwhile.
enum CallStep<Value> {
    typealias Continuation = (CallWait.End) throws(RequestRefusal) -> CallStep<Value>

    case done(Value)
    case waiting(CallWait, Continuation)

    /// Goes on with the value, now or after the waits.
    func then<Next>(
        _ next: @escaping (Value) throws(RequestRefusal) -> CallStep<Next>
    ) throws(RequestRefusal) -> CallStep<Next> {
        switch self {
        case .done(let value): return try next(value)
        case .waiting(let wait, let proceed):
            return .waiting(wait) { end throws(RequestRefusal) in try proceed(end).then(next) }
        }
    }

    func map<Next>(
        _ transform: @escaping (Value) throws(RequestRefusal) -> Next
    ) throws(RequestRefusal) -> CallStep<Next> {
        try then { (value: Value) throws(RequestRefusal) -> CallStep<Next> in .done(try transform(value)) }
    }

    /// Runs `begin`, and replaces a refusal that comes now or after a wait.
    static func mappingRefusals(
        _ begin: () throws(RequestRefusal) -> CallStep<Value>,
        with transform: @escaping (RequestRefusal) -> RequestRefusal
    ) throws(RequestRefusal) -> CallStep<Value> {
        let step: CallStep<Value>
        do throws(RequestRefusal) { step = try begin() } catch { throw transform(error) }
        guard case .waiting(let wait, let proceed) = step else { return step }
        return .waiting(wait) { (end: CallWait.End) throws(RequestRefusal) -> CallStep<Value> in
            try mappingRefusals(
                { () throws(RequestRefusal) -> CallStep<Value> in try proceed(end) }, with: transform)
        }
    }

    /// Waits on the calling thread, for requests that the node answers at once.
    func waitHere() throws(RequestRefusal) -> Value {
        var step = self
        while true {
            switch step {
            case .done(let value): return value
            case .waiting(let wait, let proceed):
                let sources: [any Pollable] = wait.source.map { [$0] } ?? []
                let isReadable = sources.waitUntilReadable(nanoseconds: wait.nanoseconds).contains(true)
                step = try proceed(isReadable ? .readable : .timedOut)
            }
        }
    }
}

internal import Base
internal import BrokerCore
internal import OpenTelemetry
internal import ProtobufWire
internal import RecordFormat
internal import Security
internal import SystemIO
internal import WebClient

/// The kinds of exported data. Each has a queue of its own, so that it cannot displace the others.
enum OTLPSignal: Int, CaseIterable {
    /// Each item is a `Span` as a field of `ScopeSpans`.
    case traces
    /// Each item is all `Metric` fields of a `ScopeMetrics`.
    case metrics
    /// Each item is a push of a client, as a whole export request.
    case clients
}

/// Sends queued items to a collector over OTLP/HTTP, from a thread of its own. The lock is never held during
/// a request, and a full queue drops items, so the collector cannot delay a lane.
final class OTLPExporter: @unchecked Sendable {
    // @unchecked: variables are touched with the monitor's lock held, but for `failures`, which the thread
    // owns.

    /// Numbers of items of one signal.
    struct Counts: Sendable {
        var exported = 0
        var dropped = 0
    }

    private struct Queue {
        var items = Backlog<[UInt8]>()
        var byteCount = 0
        var counts = Counts()
    }

    /// Of each queue; about 20,000 spans.
    static let queueByteCount = 8 << 20
    /// A request gets no more items when it is this large. Collectors limit the size of requests.
    private static let requestByteCount = 1 << 20
    /// Items wait for others, because each request has a connection of its own.
    private static let lingerMilliseconds = 250
    /// With pauses of about 1, 2, 4 and 8 s, which a restart of the collector fits into.
    private static let attemptLimit = 5
    private static let longestPauseSeconds = 60
    /// The statuses after which OTLP allows another attempt.
    private static let passingStatuses = [429, 502, 503, 504]
    /// For the items that are queued when the node stops.
    private static let finishMilliseconds = 2_000

    private let endpoint: OTLPEndpoint
    private let resource: [UInt8]
    private let logger: Logger
    /// The monitor waits by the kernel's clock, whichever the node has.
    private let clock = SystemClock()
    private let monitor = Monitor()
    private let thread = WorkerThreads(limit: 1, name: "dmq-otlp")
    private var queues = OTLPSignal.allCases.map { _ in Queue() }
    private var isSending = false
    private var finishDeadline: UInt64?
    private var failures: Set<OTLPSignal> = []

    /// - Parameter resource: the encoded `Resource` of the node.
    init(_ endpoint: OTLPEndpoint, resource: [UInt8], logger: Logger) {
        self.endpoint = endpoint
        self.resource = resource
        self.logger = logger
    }

    /// By signal.
    var counts: [Counts] { monitor.locked { queues.map(\.counts) } }

    /// Queues an item, or counts it as dropped.
    func submit(_ item: [UInt8], _ signal: OTLPSignal) {
        let index = signal.rawValue
        monitor.locked {
            // The node's metrics are cumulative: newer ones replace those that wait.
            if signal == .metrics, queues[index].items.removeFirst() != nil {
                queues[index].counts.dropped += 1
                queues[index].byteCount = 0
            }
            if queues[index].byteCount >= Self.queueByteCount {
                queues[index].counts.dropped += 1
                return
            }
            queues[index].items.append(item)
            queues[index].byteCount += item.count
            if !isSending { isSending = (try? thread.submit { [self] in sendAll() }) == true }
        }
    }

    func noteDropped(_ signal: OTLPSignal) { monitor.locked { queues[signal.rawValue].counts.dropped += 1 } }

    /// Waits for the request that is under way, and briefly for the queued items.
    func finish() {
        monitor.locked {
            finishDeadline = moment(afterMilliseconds: Self.finishMilliseconds)
            monitor.wakeAll()
        }
        thread.finish()
    }

    // MARK: The thread

    private func sendAll() {
        while true {
            let largest = monitor.locked {
                isSending = queues.contains { !$0.items.isEmpty }
                return isSending ? queues.map(\.byteCount).max() : nil
            }
            guard let largest else { return }
            if largest < Self.requestByteCount { _ = pause(milliseconds: Self.lingerMilliseconds) }
            for signal in OTLPSignal.allCases { sendNext(signal) }
        }
    }

    private func sendNext(_ signal: OTLPSignal) {
        let index = signal.rawValue
        var items: [[UInt8]] = []
        monitor.locked {
            let rest = queues[index].byteCount - Self.requestByteCount
            while queues[index].byteCount > rest, let item = queues[index].items.removeFirst() {
                queues[index].byteCount -= item.count
                items.append(item)
            }
        }
        if items.isEmpty { return }
        let fields = items.flatMap(\.self)
        let isSent = send(signal == .clients ? fields : request(with: fields), signal)
        monitor.locked {
            queues[index].counts.exported += isSent ? items.count : 0
            queues[index].counts.dropped += isSent ? 0 : items.count
        }
    }

    /// Requests for spans and for metrics have the same layout: a resource, and in it a scope with the items.
    private func request(with items: [UInt8]) -> [UInt8] {
        var request = ProtobufWriter()
        request.write(1) {
            $0.write(1, bytes: resource)
            $0.write(2) {
                $0.write(1) { $0.write(1, text: "dmq") }
                $0.append(items)
            }
        }
        return request.bytes
    }

    private func send(_ request: [UInt8], _ signal: OTLPSignal) -> Bool {
        for attempt in 1...Self.attemptLimit {
            var timeout = endpoint.timeoutMilliseconds
            if let deadline = monitor.locked({ finishDeadline }) {
                timeout = min(timeout, (Int(deadline) - Int(clock.monotonicNanoseconds())) / 1_000_000)
            }
            if timeout <= 0 { break }
            var seconds = 1 << (attempt - 1)
            do {
                let answer = try endpoint.post(
                    request, to: signal == .traces ? "/v1/traces" : "/v1/metrics", milliseconds: timeout)
                let isAccepted = (200..<300).contains(answer.status)
                noteFailure(Self.failure(in: answer, isAccepted: isAccepted), signal)
                if !Self.passingStatuses.contains(answer.status) { return isAccepted }
                if answer.retrySeconds > 0 { seconds = min(answer.retrySeconds, Self.longestPauseSeconds) }
            } catch {
                noteFailure("\(error)", signal)
            }
            // Jitter keeps the nodes of a cluster from coming back at the same moment.
            let milliseconds = seconds * (1000 + Int(SystemRandom.seed() % 250))
            if attempt < Self.attemptLimit, !pause(milliseconds: milliseconds) { break }
        }
        return false
    }

    /// The explanation is field 2 both of the `Status` of a refusal and of a `partial_success`.
    private static func failure(in answer: WebRequest.Answer, isAccepted: Bool) -> String? {
        let body = isAccepted ? try? OTLPReader.value(of: 1, in: answer.body[...]) : answer.body[...]
        let text = (try? OTLPReader.value(of: 2, in: body ?? [])) ?? []
        if text.isEmpty { return isAccepted ? nil : "status \(answer.status)" }
        return "status \(answer.status): " + String(decoding: text.prefix(200), as: UTF8.self)
    }

    /// Logs the start and the end of a series of failures.
    private func noteFailure(_ reason: String?, _ signal: OTLPSignal) {
        let field = LogField("signal", "\(signal)")
        if let reason {
            guard failures.insert(signal).inserted else { return }
            logger.log(.warn, "OTLP export failed", [field, LogField("reason", reason)])
        } else if failures.remove(signal) != nil {
            logger.log(.info, "OTLP export works again", [field])
        }
    }

    /// - Returns: false, at once, when the node stops.
    private func pause(milliseconds: Int) -> Bool {
        let end = moment(afterMilliseconds: milliseconds)
        return monitor.locked {
            while finishDeadline == nil, monitor.wait(untilMonotonic: end) {}
            return finishDeadline == nil
        }
    }

    private func moment(afterMilliseconds count: Int) -> UInt64 {
        clock.monotonicNanoseconds().adding(milliseconds: count)
    }
}

internal import Base
internal import ClusterMetadata
internal import KafkaProtocol

/// Applies the quotas of clients on one lane. Touched by the lane only; usage is counted in meters that all
/// lanes share.
///
/// A client that exceeds its quota is answered at once and told for how long it is paused; nothing more is
/// read from its connection for that time (KIP-219).
package final class LaneQuotas {
    /// A quota and what was used of it.
    private struct Quota {
        let perSecond: Double
        let meter: RateMeter
    }

    private struct Client: Hashable {
        let user: String
        let clientID: String
    }

    /// The quotas of one client.
    private struct ClientQuotas {
        var produce: Quota?
        var fetch: Quota?
        var request: Quota?
    }

    let meters: QuotaMeters
    private let timeSource: any TimeSource
    private var rules = QuotaRules(ClientQuotasImage())
    /// Whether any client has a quota: otherwise nothing is counted.
    package private(set) var isActive = false
    private var measuresTime = false
    private var known: [Client: ClientQuotas] = [:]

    /// Clients whose quotas are remembered; more are looked up again.
    private static let knownCount = 4_096

    init(meters: QuotaMeters, timeSource: any TimeSource) {
        self.meters = meters
        self.timeSource = timeSource
    }

    /// Takes over the quotas as they are now. What was used stays counted.
    func update(_ image: ClientQuotasImage) {
        rules = QuotaRules(image)
        isActive = [QuotaKind.produce, .fetch, .request].contains { rules.has($0) }
        measuresTime = rules.has(.request)
        known.removeAll()
    }

    private func quotas(of caller: Caller, now: UInt64) -> ClientQuotas {
        let client = Client(user: caller.principal.name, clientID: caller.clientID)
        if let found = known[client] { return found }
        if known.count >= Self.knownCount { known.removeAll(keepingCapacity: true) }
        func quota(_ kind: QuotaKind) -> Quota? {
            let found = rules.limit(
                kind, user: client.user, formerUser: caller.formerPrincipal?.name, clientID: client.clientID)
            guard let limit = found else { return nil }
            // A percentage of a second is so many nanoseconds.
            let perSecond = kind == .request ? limit.perSecond * 1e7 : limit.perSecond
            return Quota(perSecond: perSecond, meter: meters.meter(kind, limit.scope, now: now))
        }
        let made = ClientQuotas(produce: quota(.produce), fetch: quota(.fetch), request: quota(.request))
        known[client] = made
        return made
    }

    // MARK: Time

    /// - Returns: when work for a request began; nil if no quota depends on it.
    func beginWork() -> UInt64? { measuresTime ? timeSource.monotonicNanoseconds() : nil }

    /// Counts the time since `began` against the caller's quota, which affects the responses after this one.
    func endWork(_ began: UInt64?, _ caller: Caller) {
        guard let began else { return }
        let now = timeSource.monotonicNanoseconds()
        count(nanoseconds: now &- began, for: caller, now: now)
    }

    /// Counts time that any thread has worked for the caller.
    func count(nanoseconds: UInt64, for caller: Caller, now: UInt64) {
        if measuresTime { quotas(of: caller, now: now).request?.meter.record(nanoseconds, now: now) }
    }

    /// Does work for a request, and counts its time against the caller's quota.
    /// - Parameter caller: looked up before the work, after which the request may be gone.
    @inline(__always)
    package func count(for caller: @autoclosure () -> Caller?, _ work: () -> Void) {
        guard let began = beginWork(), let caller = caller() else { return work() }
        work()
        endWork(began, caller)
    }

    // MARK: Pauses

    /// How long the caller is to be paused with its response.
    /// - Parameter producedByteCount: of a produce request, which are counted.
    func pause(_ caller: Caller, producedByteCount: Int? = nil, now: UInt64) -> QuotaPause {
        let client = quotas(of: caller, now: now)
        let pause = requestPause(client, now: now)
        guard let producedByteCount, let produce = client.produce else { return pause }
        produce.meter.record(UInt64(max(producedByteCount, 0)), now: now)
        let excess = produce.meter.excess(over: produce.perSecond, now: now)
        return pause.or(QuotaPause(excess.millisecondsRoundedUp, .produce))
    }

    /// The same for a fetch that has found records. If the caller is to be paused they are neither sent nor
    /// counted.
    func pause(_ caller: Caller, fetchedByteCount: Int, now: UInt64) -> QuotaPause {
        let client = quotas(of: caller, now: now)
        var pause = requestPause(client, now: now)
        if let fetch = client.fetch {
            let byteCount = UInt64(max(fetchedByteCount, 0))
            // A batch that is larger than the quota allows is sent when nothing else was sent for a while.
            if fetch.meter.total(now: now) > 0 {
                let excess = fetch.meter.excess(over: fetch.perSecond, adding: byteCount, now: now)
                pause = pause.or(QuotaPause(excess.millisecondsRoundedUp, .fetch))
            }
            if pause.milliseconds == 0 { fetch.meter.record(byteCount, now: now) }
        }
        return pause
    }

    /// The same for records of a share group. They are locked already, so they are sent before the pause.
    package func pause(_ caller: Caller, lockedByteCount: Int, now: UInt64) -> QuotaPause {
        let client = quotas(of: caller, now: now)
        client.fetch?.meter.record(UInt64(lockedByteCount), now: now)
        let excess = client.fetch.map { $0.meter.excess(over: $0.perSecond, now: now) } ?? 0
        return requestPause(client, now: now).or(QuotaPause(excess.millisecondsRoundedUp, .fetch))
    }

    /// The most bytes that one fetch may return without a pause; nil without a quota.
    package func fetchAllowance(_ caller: Caller, now: UInt64) -> Int? {
        guard let fetch = quotas(of: caller, now: now).fetch else { return nil }
        return Int(min(fetch.meter.allowance(at: fetch.perSecond), Double(Int32.max)))
    }

    /// A pause for the time of requests is at most one window, as in Kafka.
    private func requestPause(_ client: ClientQuotas, now: UInt64) -> QuotaPause {
        guard let request = client.request else { return .zero }
        let longest = UInt64.nanoseconds(seconds: meters.windowSeconds)
        let excess = min(request.meter.excess(over: request.perSecond, now: now), longest)
        return QuotaPause(excess.millisecondsRoundedUp, .request)
    }
}

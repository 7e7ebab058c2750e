internal import Base

/// Decides whether a log directory is slow or hanging, and when it is well again.
///
/// A long sync of a log proves nothing: it may have gigabytes to write. So an overdue request only starts a
/// *probe*, a sync of one block. The disk *stalls* while a probe waits and the device completes next to
/// nothing for any process. A saturated disk keeps probes waiting too, but is busy meanwhile. So is a disk
/// at the write limit of the control group, however low that is. There a probe queues behind all earlier
/// writes of the group, so only a twentieth of its wait counts.
///
/// | state | on | next |
/// | --- | --- | --- |
/// | well, slow | one stall of `timeout`, or one probe of six times that | hanging |
/// | well | stalls add up to 1.2 times `timeout`; a tenth of the time without stalls is deducted | slow |
/// | hanging | the probe completes | slow |
/// | slow | probes complete promptly for twice `timeout` | well |
///
/// Each relapse doubles the last wait, so that a replica does not rejoin and stall writes again and
/// again. Time in which the observer itself did not run counts neither against the disk nor for it.
public struct DiskHealth: Sendable {
    /// What has happened since the previous observation.
    public struct Observation: Sendable {
        /// The state of the last probe.
        public enum Probe: Sendable { case none, waiting, completed }

        /// A request that was under way at the previous observation still is.
        public var isOverdue = false
        public var probe = Probe.none
        /// What the device has completed. Needed only while there is a probe.
        public var byteCount: UInt64 = 0
        public var requestCount: UInt64 = 0
        /// The least time that the control group's limit allows for the writes among them.
        public var timeAtWriteLimit = Duration.zero

        /// An idle disk.
        public init() {}
    }

    /// `dmq.disk.timeout.ms`. All other times are multiples of it.
    public let timeout: Duration
    /// Whether a probe should be under way until the next observation.
    public private(set) var wantsProbe = false
    /// `slow` or `hanging`; nil while the disk is well.
    public private(set) var trouble: DiskTrouble?

    private var lastTime: Duration?
    /// The length of the present stall, and how long the present probe has waited.
    private var stall = Duration.zero
    private var probeWait = Duration.zero
    /// For how much longer the latest writes explain a wait by the limit, which lets them through in bursts.
    private var limitCredit = Duration.zero
    /// The sum of recent stalls that have ended.
    private var debt = Duration.zero
    /// For how long a slow disk has answered probes promptly.
    private var promptTime = Duration.zero
    private var recoveryTime: Duration?
    private var relapseCount = 0

    /// A device that completes this much per second is busy. The slowest disks manage more under load.
    private static let busyByteCount = Double(4 << 20)
    private static let busyRequestCount = 60.0
    /// The writes at the limit may be those of another process, so a probe must still end: in ten minutes.
    private static let limitedWaitDivisor = 20
    /// The wait for a recovery grows to 64 times its length: ten minutes by default.
    private static let maximumRelapseCount = 6
    /// Trouble within this many time-outs after a recovery is a relapse.
    private static let relapseFactor = 120

    /// A disk that is well.
    public init(timeout: Duration) { self.timeout = timeout }

    /// The time between two observations.
    public var interval: Duration { timeout / 20 }

    /// Throttled cloud disks work in bursts. A shorter stall that ends in one is such a pause.
    private var longStall: Duration { timeout / 5 }
    private var recoveryWait: Duration {
        let factor: Int = 2 << relapseCount
        return timeout * factor
    }
    private var debtLimit: Duration { timeout * 6 / 5 }

    /// Updates `trouble` and `wantsProbe`.
    /// - Parameter now: on the monotonic clock.
    public mutating func observe(_ observation: Observation, now: Duration) {
        let wasWell = trouble == nil
        let elapsed = now - (lastTime ?? now)
        lastTime = now
        let isPunctual = elapsed >= interval / 2 && elapsed <= interval * 3
        if isPunctual {
            judge(observation, elapsed)
        } else if observation.probe != .waiting {
            stall = .zero
            probeWait = .zero
            debt = max(debt - elapsed / 10, .zero)
        }
        wantsProbe = trouble != nil || isPunctual && observation.isOverdue
        if wasWell, trouble != nil {
            let isRelapse = recoveryTime.map { now - $0 < timeout * Self.relapseFactor } ?? false
            relapseCount = isRelapse ? min(relapseCount + 1, Self.maximumRelapseCount) : 0
        } else if !wasWell, trouble == nil {
            recoveryTime = now
        }
    }

    private mutating func judge(_ observation: Observation, _ elapsed: Duration) {
        let seconds = elapsed / Duration.seconds(1)
        let isLimited = spendLimitCredit(observation, elapsed)
        let isBusy =
            isLimited || Double(observation.byteCount) >= Self.busyByteCount * seconds
            || Double(observation.requestCount) >= Self.busyRequestCount * seconds
        let countedWait = isLimited ? elapsed / Self.limitedWaitDivisor : elapsed
        probeWait = observation.probe == .waiting ? probeWait + countedWait : .zero
        if observation.probe == .waiting && !isBusy {
            stall += elapsed
        } else {
            endStall(counting: stall >= longStall || !isBusy)
            debt = max(debt - elapsed / 10, .zero)
            if observation.probe == .completed { promptTime += elapsed }
        }
        if stall >= timeout || probeWait >= timeout * 6 {
            trouble = .hanging
            promptTime = .zero
        } else if trouble == nil {
            guard debt + (stall >= longStall ? stall : .zero) >= debtLimit else { return }
            trouble = .slow
            promptTime = .zero
        } else if observation.probe == .completed {
            trouble = promptTime >= recoveryWait ? nil : .slow
            // On probation: one more long stall is enough.
            debt = debtLimit * 3 / 4
        }
    }

    /// - Returns: whether the disk has recently written at least half of what the limit allows.
    private mutating func spendLimitCredit(_ observation: Observation, _ elapsed: Duration) -> Bool {
        // Without a probe, the counters may cover any length of time.
        if observation.probe == .none {
            limitCredit = .zero
            return false
        }
        let credit = min(limitCredit + observation.timeAtWriteLimit * 2, timeout / 2)
        limitCredit = max(credit - elapsed, .zero)
        return credit >= elapsed
    }

    private mutating func endStall(counting counts: Bool) {
        defer { stall = .zero }
        guard counts else { return }
        debt += stall
        promptTime = stall >= longStall ? .zero : max(promptTime - stall * 10, .zero)
    }
}

/// When a controller with a troubled metadata disk gives up the leadership of the quorum: at once, and after
/// growing pauses if it is elected again, because then the other voters may be no better.
public struct ResignationPace: Sendable {
    private let firstPause: Duration
    private var notBefore: Duration?
    private var factors = Backoff(first: 1, longest: 64)

    /// - Parameter firstPause: between the first two resignations.
    public init(firstPause: Duration) { self.firstPause = firstPause }

    /// Whether to resign now. If so, the next pause begins.
    public mutating func takeTurn(now: Duration) -> Bool {
        if let notBefore, now < notBefore { return false }
        notBefore = now + firstPause * factors.next()
        return true
    }

    /// The disk is well again.
    public mutating func reset() { self = ResignationPace(firstPause: firstPause) }
}

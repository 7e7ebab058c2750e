import Base
import DMQClient
import RecordFormat
import Synchronization
import SystemIO

/// When the records of one thread are due, each at a moment that does not depend on how the ones before it
/// fared.
struct Schedule: Sendable {
    /// In nanoseconds of the monotonic clock.
    let start: UInt64
    /// Nil for as fast as it goes.
    let pace: Pace?
    /// The place of the thread's first record among those of all threads, and the distance to its next one.
    var first = 0.0
    var stride = 1.0

    /// Nil without a pace.
    func moment(of number: Int) -> UInt64? {
        pace.map { $0.nanoseconds(ofRecord: first + Double(number) * stride).map { start + $0 } ?? .max }
    }
}

/// The moment on the monotonic clock from which on no record is due. It can change while threads write.
final class Deadline: Sendable {
    private let value: Atomic<UInt64>

    init(_ moment: UInt64) { value = Atomic(moment) }

    var moment: UInt64 {
        get { value.load(ordering: .relaxed) }
        set { value.store(newValue, ordering: .relaxed) }
    }
}

/// Puts records into some producers, in turn.
struct ProducerThread: Sendable {
    /// How a thread has spent its time.
    struct Effort: Sendable {
        var recordCount = 0
        var nanoseconds: UInt64 = 0
        /// While all its producers refused records, or the budget was used up.
        var waitNanoseconds: UInt64 = 0
        var cpuSeconds = 0.0
        /// By how much the thread itself has delayed records.
        var lateness = LatencyHistogram()
    }

    private struct DueRecord {
        let key: IOBuffer?
        let value: IOBuffer
        /// When it was due, on the run's clock.
        let stampTime: UInt64
        let timestamp: Timestamp
        /// The same on the monotonic clock; nil if its acknowledgement is not timed.
        let timedFrom: UInt64?
    }

    /// Without a rate one record in so many is timed: to time each would measure the timing.
    static let sampledRecords = 64
    /// How long a thread looks away while all buffers are full.
    private static let refusedNanoseconds: UInt64 = 200_000
    /// How soon a thread notices a new deadline.
    private static let longestPauseNanoseconds: UInt64 = 50_000_000

    let run: RunState
    let producers: [LoadedProducer]
    let schedule: Schedule
    let deadline: Deadline
    let recordLimit: Int
    let values: ValueSource
    let budget: RecordBudget

    /// Runs until the deadline, or until all records are queued.
    func write() throws -> Effort {
        let (clock, pause, runClock) = (SystemClock(), Pause(), run.clock.withLock { $0 })
        var values = values
        var keys = run.workload.keys.map { KeySource($0, seed: SystemRandom.seed()) }
        let (origin, wallOrigin) = (clock.monotonicNanoseconds(), clock.wallClockMilliseconds())
        let cpuSeconds = ProcessUsage.ofThread().cpuSeconds
        var effort = Effort()
        var turn = 0
        // The records that it has taken from the budget, and not queued yet.
        var allowance = 0
        defer { budget.giveBack(allowance) }
        let isPaced = schedule.pace != nil
        // Records that were due before it have waited for the brokers, and not for this thread.
        var refusedUntil: UInt64 = 0
        writing: while effort.recordCount < recordLimit {
            let now = clock.monotonicNanoseconds()
            let due = schedule.moment(of: effort.recordCount) ?? max(now, schedule.start)
            if due > now {
                let end = deadline.moment
                if now >= end { break }
                pause.wait(nanoseconds: min(min(due, end) - now, Self.longestPauseNanoseconds))
                continue
            }
            if now >= deadline.moment, due <= refusedUntil || due >= deadline.moment || isFarBehind(now) {
                break
            }
            if isPaced, due > refusedUntil { effort.lateness.record(now - due) }
            let record = DueRecord(
                key: keys?.next(), value: values.next(), stampTime: runClock.shared(due),
                timestamp: Timestamp(wallOrigin.addingSaturated(Int64((now - origin) / 1_000_000))),
                timedFrom: isPaced || effort.recordCount % Self.sampledRecords == 0 ? due : nil)
            while true {
                if allowance == 0 { allowance = budget.take() }
                if allowance > 0, try offer(record, &turn) { break }
                let start = clock.monotonicNanoseconds()
                if start >= deadline.moment { break writing }
                pause.wait(nanoseconds: Self.refusedNanoseconds)
                refusedUntil = clock.monotonicNanoseconds()
                effort.waitNanoseconds += refusedUntil - start
            }
            (effort.recordCount, allowance) = (effort.recordCount + 1, allowance - 1)
        }
        effort.nanoseconds = clock.monotonicNanoseconds().subtractingSaturated(schedule.start)
        effort.cpuSeconds = ProcessUsage.ofThread().cpuSeconds - cpuSeconds
        return effort
    }

    /// Tries each producer once, beginning with the one at `turn`.
    /// - Returns: whether one has taken the record.
    private func offer(_ record: DueRecord, _ turn: inout Int) throws -> Bool {
        for _ in producers.indices {
            let producer = producers[turn]
            turn = turn + 1 == producers.count ? 0 : turn + 1
            let completion = record.timedFrom.map { Self.timing(from: $0, producer.observer.tally) }
            let isQueued =
                if let key = record.key {
                    try producer.put(
                        key: key.bytes, value: record.value, due: record.stampTime,
                        timestamp: record.timestamp,
                        completion: completion)
                } else {
                    try producer.put(
                        key: nil, value: record.value, due: record.stampTime, timestamp: record.timestamp,
                        completion: completion)
                }
            if isQueued { return true }
        }
        return false
    }

    /// A thread that wakes up a little after the deadline still sends what was due before it.
    private func isFarBehind(_ now: UInt64) -> Bool {
        now.subtractingSaturated(deadline.moment) > Self.longestPauseNanoseconds
    }

    private static func timing(from due: UInt64, _ tally: Tally) -> DeliveryCompletion {
        { result in
            guard case .success = result else { return }
            let now = SystemClock().monotonicNanoseconds()
            tally.written.withLock { $0.time(now - due, at: now) }
        }
    }
}

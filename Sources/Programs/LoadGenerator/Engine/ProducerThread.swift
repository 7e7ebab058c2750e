import Base
import DMQClient
import RecordFormat
import Synchronization
import SystemIO

/// When records are due: evenly, each at a moment that does not depend on how the ones before it fared.
struct Schedule: Sendable {
    /// In nanoseconds of the monotonic clock.
    let start: UInt64
    /// Nanoseconds between two records; 0 for as fast as it goes.
    let interval: Double

    func moment(of number: Int) -> UInt64 { start + UInt64(Double(number) * interval) }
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
        /// While all its producers refused records.
        var waitNanoseconds: UInt64 = 0
        var cpuSeconds = 0.0
        /// By how much the thread itself has delayed records.
        var lateness = LatencyHistogram()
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

    /// Runs until the deadline, or until all records are queued.
    func write() throws -> Effort {
        let (clock, pause, runClock) = (SystemClock(), Pause(), run.clock.withLock { $0 })
        var values = values
        var keys = run.workload.keys.map { KeySource($0, seed: SystemRandom.seed()) }
        let (origin, wallOrigin) = (clock.monotonicNanoseconds(), clock.wallClockMilliseconds())
        let cpuSeconds = ProcessUsage.ofThread().cpuSeconds
        var effort = Effort()
        var turn = 0
        // Records that were due before it have waited for the brokers, and not for this thread.
        var refusedUntil: UInt64 = 0
        writing: while effort.recordCount < recordLimit {
            let now = clock.monotonicNanoseconds()
            let due =
                schedule.interval > 0 ? schedule.moment(of: effort.recordCount) : max(now, schedule.start)
            if due > now {
                if due >= deadline.moment { break }
                pause.wait(nanoseconds: min(due - now, Self.longestPauseNanoseconds))
                continue
            }
            if now >= deadline.moment, due <= refusedUntil || due >= deadline.moment || isFarBehind(now) {
                break
            }
            if schedule.interval > 0, due > refusedUntil { effort.lateness.record(now - due) }
            let (value, key) = (values.next(), keys?.next())
            let timestamp = Timestamp(wallOrigin.addingSaturated(Int64((now - origin) / 1_000_000)))
            let isTimed = schedule.interval > 0 || effort.recordCount % Self.sampledRecords == 0
            var refusalCount = 0
            while true {
                let producer = producers[turn]
                turn = turn + 1 == producers.count ? 0 : turn + 1
                let completion = isTimed ? Self.timing(from: due, producer.observer.tally) : nil
                let isQueued =
                    if let key {
                        try producer.put(
                            key: key.bytes, value: value, due: runClock.shared(due), timestamp: timestamp,
                            completion: completion)
                    } else {
                        try producer.put(
                            key: nil, value: value, due: runClock.shared(due), timestamp: timestamp,
                            completion: completion)
                    }
                if isQueued { break }
                refusalCount += 1
                if refusalCount % producers.count != 0 { continue }
                let start = clock.monotonicNanoseconds()
                if start >= deadline.moment { break writing }
                pause.wait(nanoseconds: Self.refusedNanoseconds)
                refusedUntil = clock.monotonicNanoseconds()
                effort.waitNanoseconds += refusedUntil - start
            }
            effort.recordCount += 1
        }
        effort.nanoseconds = clock.monotonicNanoseconds().subtractingSaturated(schedule.start)
        effort.cpuSeconds = ProcessUsage.ofThread().cpuSeconds - cpuSeconds
        return effort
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

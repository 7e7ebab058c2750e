import KafkaProtocol
import RecordFormat

/// What the clients of a simulated queue have seen, and the promises that it must keep. Times are
/// milliseconds of the simulation's wall clock.
final class QueueHistory {
    struct Delivery {
        let offset: Int64
        let key: [UInt8]?
        let count: Int16
        let member: Int32
        /// Nil if the leader has changed during the fetch.
        let leaderEpoch: LeaderEpoch?
        let askedAt: Int64
        let receivedAt: Int64
    }

    static let (group, topic, deadLetterTopic) = ("workers", "jobs", "dlq.jobs")
    static let (lockMilliseconds, backoffMilliseconds): (Int64, Int64) = (1000, 40)

    private unowned let simulation: ClusterSimulation
    /// The topics and the group's settings exist.
    var isPrepared = false
    var isVerified = false
    /// The errors that the wall clocks of servers have had.
    var clockErrors: ClosedRange<Int64> = 0...0
    /// The keys of the acknowledged records, by offset.
    var produced: [Int64: [UInt8]] = [:]
    private(set) var deliveries: [Delivery] = []
    private(set) var confirmedAt: [Int64: Int64] = [:]
    /// Sent, with or without an answer.
    private var accepted: Set<Int64> = []
    private var rejected: Set<Int64> = []
    /// Records that a later one of their key has passed, which is right only if they ran out of attempts.
    private var overtaken: Set<Int64> = []
    private var releases: [Int64: (sentAt: Int64, count: Int16)] = [:]

    init(_ simulation: ClusterSimulation) { self.simulation = simulation }

    func note(_ new: Delivery, deliverAt: Int64) {
        let offset = new.offset
        if let time = confirmedAt[offset], time < new.askedAt {
            simulation.fail("\(offset) is delivered after its acceptance")
        }
        if new.receivedAt + clockErrors.upperBound < deliverAt { simulation.fail("\(offset) is early") }
        if let release = releases[offset], new.count > release.count, clockErrors == 0...0,
            new.receivedAt < release.sentAt + Self.backoffMilliseconds
        {
            simulation.fail("\(offset) returns without a back-off")
        }
        for old in deliveries where old.key == new.key {
            if old.offset > offset && old.receivedAt < new.askedAt {
                simulation.fail("\(offset) is out of order")
            }
            if isRival(old, of: new) && old.count == new.count {
                simulation.fail("two members hold \(offset)")
            }
        }
        for (earlier, key) in produced where earlier < offset && key == new.key {
            if !accepted.contains(earlier) && !rejected.contains(earlier) { overtaken.insert(earlier) }
        }
        deliveries.append(new)
    }

    private func isRival(_ one: Delivery, of other: Delivery) -> Bool {
        one.offset == other.offset && one.member != other.member && one.leaderEpoch != nil
            && one.leaderEpoch == other.leaderEpoch
    }

    func noteSent(_ type: AcknowledgeType, for delivery: Delivery) {
        if type == .accept { accepted.insert(delivery.offset) }
        if type == .reject { rejected.insert(delivery.offset) }
    }

    /// The member's session has lasted until this answer, so only time could have ended its lock.
    func noteAnswer(
        _ code: ErrorCode?, to type: AcknowledgeType, for held: Delivery, sentAt: Int64, now: Int64
    ) {
        let end = min(sentAt, held.askedAt + Self.lockMilliseconds - 1)
        if deliveries.contains(where: {
            isRival($0, of: held) && $0.count > held.count && $0.receivedAt < end
        }) {
            simulation.fail("two members hold \(held.offset)")
        }
        guard code == ErrorCode.none else { return }
        if type == .accept { confirmedAt[held.offset] = now }
        if type == .release { releases[held.offset] = (sentAt, held.count) }
    }

    /// Called when the queue is empty.
    func verify(deadLetters: [Record]) {
        var dead: Set<Int64> = []
        for letter in deadLetters {
            let offset = letter.number(QueueHeader.offset) ?? -1
            dead.insert(offset)
            if letter.number(QueueHeader.deliverAt) == nil {
                simulation.fail("\(offset) has lost its header")
            }
            if confirmedAt[offset] != nil { simulation.fail("\(offset) is accepted and dead") }
        }
        for offset in overtaken.subtracting(dead) { simulation.fail("\(offset) is out of order") }
        for offset in Set(produced.keys).subtracting(accepted).subtracting(dead) {
            simulation.fail("\(offset) is neither accepted nor a dead letter")
        }
        isVerified = true
    }
}

extension Record {
    func number(_ header: String) -> Int64? {
        headers.last { $0.name == header }?.value.flatMap { Int64(String(decoding: $0, as: UTF8.self)) }
    }

    /// The records of the batches in a part of a response.
    static func all(_ bytes: RecordBytes?, in frame: RawSpan) throws -> [Record] {
        var records: [Record] = []
        var rest = bytes?.range ?? 0..<0
        while !rest.isEmpty {
            let header = try RecordBatchHeader(parsing: frame.extracting(rest))
            let batch = frame.extracting(rest.prefix(header.byteCount))
            try RecordBatch.validate(batch, header: header)
            records += try RecordBatch.records(of: batch, header: header, decompressor: Decompressor())
            rest = rest.dropFirst(header.byteCount)
        }
        return records
    }
}

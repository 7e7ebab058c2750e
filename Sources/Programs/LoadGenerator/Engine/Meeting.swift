import Base
import DMQClient
import RecordFormat
import SystemIO
internal import TextFormats

/// The load machines of a run, which talk through one partition of the cluster under test.
///
/// They greet until enough are there. The one with the lowest ID then names the members, and the first such
/// list in the log counts. From there on all take the same steps: each sends one message, and waits for
/// those of the others. A record's key is `SENDER STEP PART PARTS`, and its value a piece of JSON.
final class Meeting {
    private static let (greetingStep, listStep) = (0, 1)
    private static let greetingMilliseconds: Int64 = 250
    /// A machine that has not greeted for so long has given up.
    private static let absenceNanoseconds: UInt64 = 2_000_000_000
    private static let pieceByteCount = 512 << 10
    private static let clockRoundCount = 20

    /// How long a step waits for the other machines.
    private static let patienceNanoseconds: UInt64 = 60_000_000_000

    private let client: Client
    private let topic: String
    /// The senders of greetings before this offset may have left.
    private let freshOffset: Offset
    private let isSignalled: @Sendable () -> Bool
    private let producer: Producer
    private let consumer: Consumer
    private let clock = SystemClock()
    private let id: UInt64
    /// The machines' IDs in the order of their places.
    private var members: [UInt64] = []
    private var step = Meeting.listStep
    /// The messages that have come for later steps, by step and sender.
    private var inbox: [Int: [UInt64: (bytes: [UInt8], isWhole: Bool)]] = [:]

    var place: Int { members.firstIndex(of: id) ?? 0 }
    var machineCount: Int { members.count }
    var runID: UInt64 { members[0] }

    init(
        _ access: ClientConfiguration, _ visit: MeetingPlace.Visit, id: UInt64,
        isSignalled: @escaping @Sendable () -> Bool
    ) throws {
        (self.id, topic, freshOffset) = (id, visit.partition.topic, visit.end)
        // A client of its own ends with the meeting, before its producer could make the topic again.
        (client, self.isSignalled) = (try Client(access), isSignalled)
        var configuration = ProducerConfiguration()
        configuration.lingerMilliseconds = 0
        (producer, consumer) = (try Producer(client, configuration), try Consumer(client))
        consumer.assign([visit.partition: visit.start])
    }

    /// Waits until so many machines have come.
    /// - Parameters:
    ///   - purpose: must be the same on all of them.
    ///   - waiting: gets the number of those that are there, and may throw to give up.
    func assemble(count: Int, purpose: [String], waiting: (Int) async throws -> Void) async throws {
        var (seen, nextGreeting): ([UInt64: UInt64], UInt64) = ([:], 0)
        var hasListed = false
        while members.isEmpty {
            let now = clock.monotonicNanoseconds()
            if now >= nextGreeting {
                try await send(step: Self.greetingStep) {
                    $0.array("purpose") { for line in purpose { $0.value(line) } }
                }
                nextGreeting = now.adding(milliseconds: Self.greetingMilliseconds)
            }
            try await receive(milliseconds: Self.greetingMilliseconds)
            for (sender, message) in inbox.removeValue(forKey: Self.greetingStep) ?? [:] where members.isEmpty
            {
                try Self.compare(
                    purpose, OrderedJSON(parsing: message.bytes)?["purpose"]?.array?.compactMap(\.text) ?? [])
                seen[sender] = clock.monotonicNanoseconds()
            }
            seen = seen.filter { $0.value + Self.absenceNanoseconds > now }
            try await waiting(max(1, seen.count))
            if members.isEmpty, !hasListed, seen.count >= count, seen.keys.min() == id {
                hasListed = true
                let list = seen.keys.sorted().prefix(count)
                try await send(step: Self.listStep) {
                    $0.array("members") { for id in list { $0.value("\(id)") } }
                }
            }
        }
        guard members.contains(id) else {
            throw LoadError.cluster("\(members.count) other machines have begun the run at topic \(topic)")
        }
    }

    private static func compare(_ own: [String], _ other: [String]) throws(LoadError) {
        guard own != other else { return }
        let (here, there) = zip(own, other).first { $0 != $1 } ?? ("this version", "another one")
        throw .input("another machine has a different run: \(here) here, and \(there) there")
    }

    /// Takes a step.
    /// - Parameter fields: writes this machine's message.
    /// - Returns: the messages of all machines, in the order of their places.
    func gather(_ fields: (inout JSONText) -> Void) async throws -> [OrderedJSON] {
        step += 1
        try await send(step: step, fields)
        let start = clock.monotonicNanoseconds()
        while let missing = members.firstIndex(where: { inbox[step]?[$0]?.isWhole != true }) {
            let patience = isSignalled() ? Conductor.graceNanoseconds : Self.patienceNanoseconds
            if clock.monotonicNanoseconds() - start > patience {
                throw LoadError.cluster("machine \(missing + 1) of \(members.count) does not answer")
            }
            try await receive(milliseconds: Self.greetingMilliseconds)
        }
        let messages = inbox.removeValue(forKey: step) ?? [:]
        return try members.map { try OrderedJSON.parseDocument(messages[$0]?.bytes ?? []) }
    }

    /// Takes a last step. Only the machine that removes the topic waits for the others, which would
    /// otherwise read from a topic that is gone.
    func leave(waits: Bool) async throws {
        if waits {
            _ = try await gather { _ in }
        } else {
            // A fetch from the removed topic would ask for its metadata, and so make it again.
            consumer.assign([:])
            try await send(step: step + 1) { _ in }
            try await producer.flush()
        }
    }

    func close() async { await client.close() }

    /// Bounds the distance between this machine's monotonic clock and the first machine's.
    ///
    /// A step ends on no machine before it has begun on all. Each round thus gives a lower and an upper
    /// bound, whatever the delays of the network and the broker are.
    func boundClock() async throws -> ClosedRange<Int64> {
        var (lower, upper, previous) = (Int64.min, Int64.max, (start: Int64(0), end: Int64(0)))
        for round in 0...Self.clockRoundCount {
            let start = Int64(clock.monotonicNanoseconds())
            let first = try await gather { json in
                json.field("start", start)
                json.field("previousEnd", previous.end)
            }[0]
            let end = Int64(clock.monotonicNanoseconds())
            lower = max(lower, (first["start"]?.integer ?? 0).subtractingSaturated(end))
            if round > 0 {
                upper = min(upper, (first["previousEnd"]?.integer ?? 0).subtractingSaturated(previous.start))
            }
            previous = (start, end)
        }
        // Clocks that drift apart can make the bounds cross.
        return place == 0 ? 0...0 : min(lower, upper)...max(lower, upper)
    }

    // MARK: Messages

    private func send(step: Int, _ fields: (inout JSONText) -> Void) async throws {
        var json = JSONText()
        json.object(fields)
        let starts = Array(stride(from: 0, to: json.bytes.count, by: Self.pieceByteCount))
        for (part, start) in starts.enumerated() {
            try await producer.enqueue(
                topic: topic, partition: 0, key: Array("\(id) \(step) \(part) \(starts.count)".utf8),
                value: Array(json.bytes[start...].prefix(Self.pieceByteCount)))
        }
    }

    private func receive(milliseconds: Int64) async throws {
        for record in try await consumer.poll(milliseconds: milliseconds) {
            let words = String(decoding: record.key ?? [], as: UTF8.self).split(separator: " ")
            guard words.count == 4, let sender = UInt64(words[0]), let step = Int(words[1]),
                let part = Int(words[2]), let partCount = Int(words[3])
            else { continue }
            if step == Self.listStep, members.isEmpty {
                let list = OrderedJSON(parsing: record.value ?? [])?["members"]?.array ?? []
                members = list.compactMap { $0.text.flatMap { UInt64($0) } }
            } else if members.isEmpty
                ? step == Self.greetingStep && record.offset >= freshOffset
                : step > Self.listStep && members.contains(sender)
            {
                var bytes = part == 0 ? [] : inbox[step]?.removeValue(forKey: sender)?.bytes ?? []
                bytes += record.value ?? []
                inbox[step, default: [:]][sender] = (bytes, part == partCount - 1)
            }
        }
    }
}

internal import Base
internal import ClusterRules
@_spi(Commands) internal import DMQClient
internal import KafkaProtocol
internal import RecordFormat
internal import Settings
internal import SystemIO

/// The dead letters of a queue that are neither sent back nor discarded, for one call. It shares its progress
/// with `dmq queue redrive`.
final class OpenLetters {
    /// A letter with its place in the dead-letter topic.
    struct Entry {
        let letter: DeadLetter
        let partition: TopicPartition
        let offset: Offset
        let timestamp: Timestamp

        /// The value of the parameter `letter`.
        var id: String { "\(partition.partition):\(offset)" }
    }

    let topic: String
    private let call: Call
    private let group: String
    private let deadline: UInt64
    private var progress: RedriveProgress
    private var ends: [(partition: TopicPartition, offset: Offset)] = []
    /// For each partition, the offset before which `forEach` has visited all letters.
    private var reached: [Int32: Offset] = [:]
    private var hasTurn = false

    static let parameter = Parameter.query(
        "letter", .text, "only this one: PARTITION:OFFSET in the dead-letter topic, its id in the list")
    static let boundParameter = Parameter.query(
        "before", .text, "only the letters that an earlier call, such as a preview, has covered: its end")

    /// The call holds a thread, so it leaves further letters to the next call.
    private static let longestMilliseconds: Int64 = 3000
    /// How long a save is repeated while a coordinator or a leader changes.
    private static let saveMilliseconds: Int64 = 5000
    private static let savePauseMilliseconds: Int64 = 100
    private static let pageByteCount: Int32 = 1 << 20

    init(_ call: Call) throws(RequestRefusal) {
        let (group, setting) = (call.text("group"), GroupSetting.deadLetterTopic.name)
        self.call = call
        self.group = group
        deadline = call.server.timeSource.monotonicNanoseconds().adding(
            milliseconds: Self.longestMilliseconds)
        topic = try SettingEndpoints.settings(ofGroup: group, call).first { $0.name == setting }?.value ?? ""
        progress = RedriveProgress(of: group)
        if topic.isEmpty { throw .badRequest("The group has no dead-letter topic.", hint: "Set \(setting).") }
        let bounds = try Self.bounds(call)
        let stored = try QueueProgress(of: progress.group, call).entries
        for described in try TopicEndpoints.describe(topic, call).partitions {
            let partition = TopicPartition(topic: topic, partition: described.partitionIndex)
            let known = stored.first { $0.partition == partition }
            if known?.isMissing == true {
                throw RequestRefusal(.coordinatorNotAvailable, nil, subject: "group \(group)")
            }
            let first = try OffsetQuestion.ask(partition, OffsetQuestion.earliest, call)
            progress.add(partition, logStart: first, storedStart: known?.startOffset, known?.figures)
            let end = try OffsetQuestion.ask(partition, OffsetQuestion.latest, call)
            ends.append((partition, bounds.map { min(end, $0[partition.partition] ?? .zero) } ?? end))
        }
    }

    // MARK: Places

    /// The value of the parameter `before` for the letters that `forEach` has visited.
    var end: String {
        ends.map { "\($0.partition.partition):\(reached[$0.partition.partition] ?? .zero)" }
            .joined(separator: ",")
    }

    /// Nil without the parameter.
    private static func bounds(_ call: Call) throws(RequestRefusal) -> [Int32: Offset]? {
        guard let text = call.textIfGiven(boundParameter.name) else { return nil }
        var bounds: [Int32: Offset] = [:]
        for piece in text.split(separator: ",") {
            guard let (index, offset) = place(in: piece) else {
                throw .badRequest(
                    "The parameter before is no list of PARTITION:OFFSET.", hint: "Pass the end of a preview."
                )
            }
            bounds[Int32(clamping: index)] = offset
        }
        return bounds
    }

    /// Nil unless the text is `PARTITION:OFFSET`.
    private static func place(in text: Substring) -> (Int64, Offset)? {
        let numbers = text.split(separator: ":", omittingEmptySubsequences: false).map { Int64($0) }
        guard numbers.count == 2, let index = numbers[0], let offset = numbers[1] else { return nil }
        return (index, Offset(offset))
    }

    // MARK: Reading

    /// Visits the letters in order, at least one if there is any. Within `withTurn` they are settled then.
    /// - Returns: whether `isFull` or the time has ended it early.
    func forEach(
        isFull: () -> Bool, _ visit: (Entry) throws(RequestRefusal) -> Void
    ) throws(RequestRefusal) -> Bool {
        var hasBegun = false
        func mustEnd() -> Bool {
            isFull() || (hasBegun && call.server.timeSource.monotonicNanoseconds() >= deadline)
        }
        for (partition, end) in ends {
            var next = progress.firstOpenOffset(in: partition)
            while next < end {
                if mustEnd() { return true }
                let page = try FetchedBatches(partition, next..<end, byteCount: Self.pageByteCount, call)
                for record in page.records {
                    guard let entry = entry(record, in: partition),
                        !progress.isSettled(record.offset, in: partition)
                    else { continue }
                    if mustEnd() { return true }
                    try visit(entry)
                    if hasTurn { progress.settle(next..<record.offset + 1, in: partition) }
                    (reached[partition.partition], hasBegun) = (record.offset + 1, true)
                }
                guard page.nextOffset > next else { break }
                if hasTurn {
                    progress.settle(next..<page.nextOffset, in: partition)
                    try save(wantsTurn: true)
                }
                (next, hasBegun) = (progress.openOffset(from: page.nextOffset, in: partition), true)
            }
        }
        return false
    }

    private func entry(_ record: Record, in partition: TopicPartition) -> Entry? {
        guard let letter = DeadLetter(record), letter.group == group else { return nil }
        return Entry(letter: letter, partition: partition, offset: record.offset, timestamp: record.timestamp)
    }

    /// Visits the letter with this ID. Within `withTurn` it is settled unless `visit` throws.
    func withLetter<Value>(
        _ id: String, _ visit: (Entry) throws(RequestRefusal) -> Value
    ) throws(RequestRefusal) -> Value {
        let hint = "GET /api/v1/queues/GROUP/dead-letters lists the letters with their IDs."
        guard let (index, offset) = Self.place(in: id[...]) else {
            throw .badRequest("The parameter letter is not PARTITION:OFFSET.", hint: hint)
        }
        let absence = RequestRefusal.notFound("The queue has no dead letter \(id).", hint: hint)
        guard let (partition, end) = ends.first(where: { $0.partition.partition == index }),
            offset >= .zero, offset < end
        else { throw absence }
        if progress.isSettled(offset, in: partition) {
            throw RequestRefusal(
                409, "letter_settled", "Dead letter \(id) was sent back, discarded or deleted before.",
                hint: hint)
        }
        let page = try FetchedBatches(partition, offset..<offset + 1, byteCount: 1, call)
        guard let found = page.records.first.flatMap({ entry($0, in: partition) }) else { throw absence }
        guard progress.storesSingleLetters else {
            throw .unavailable("Kafka cannot settle single letters.", hint: "Move all nodes to dmq.")
        }
        let value = try visit(found)
        reached[partition.partition] = offset + 1
        if hasTurn { progress.settle(offset..<offset + 1, in: partition) }
        return value
    }

    // MARK: Settling

    /// Runs `body` while no other run settles letters, and stores what it has settled, also after an error. A
    /// missing permission shows before it begins. A preview only runs it.
    func withTurn<Value>(_ body: () throws(RequestRefusal) -> Value) throws(RequestRefusal) -> Value {
        if call.text("preview") == "true" { return try body() }
        let value: Value
        do throws(RequestRefusal) {
            try save(wantsTurn: true)
            hasTurn = true
            value = try body()
        } catch {
            try? save(wantsTurn: false)
            throw error
        }
        try save(wantsTurn: false)
        return value
    }

    private func save(wantsTurn: Bool) throws(RequestRefusal) {
        let clock = call.server.timeSource
        let end = clock.monotonicNanoseconds().adding(milliseconds: Self.saveMilliseconds)
        while true {
            do { return try saveOnce(wantsTurn: wantsTurn) } catch {
                // The caller would otherwise repeat the call, and send these letters again.
                guard progress.hasUnsaved, error.status == 503, clock.monotonicNanoseconds() < end else {
                    throw error
                }
                Pause().wait(nanoseconds: .nanoseconds(milliseconds: Self.savePauseMilliseconds))
            }
        }
    }

    private func saveOnce(wantsTurn: Bool) throws(RequestRefusal) {
        let (id, request) = (progress.group, progress.request(wantsTurn: wantsTurn))
        let response = try call.askCoordinator(of: id, request, version: 0) { $0.errorCode }
        let code = RedriveProgress.code(of: response)
        if code == RedriveTurn.refusal {
            throw RequestRefusal(
                409, "letters_busy", Finding.sentence(RedriveProgress.busyText),
                hint: Finding.sentence(RedriveProgress.busyRemedy))
        }
        try RequestRefusal.check(code, subject: "group \(id)")
        progress.noteSaved(response)
    }
}

extension FetchedBatches {
    /// Fetches the first of these records, also of open and aborted transactions.
    init(_ partition: TopicPartition, _ offsets: Range<Offset>, byteCount: Int32, _ call: Call)
        throws(RequestRefusal)
    {
        let (found, frame) = try RecordEndpoints.fetch(
            partition, from: offsets.lowerBound, byteCount: byteCount, waitMilliseconds: 1000,
            isolationLevel: 0, call
        ).waitHere()
        let subject = RecordEndpoints.subject(partition)
        try self.init(
            frame, found, from: offsets.lowerBound, before: offsets.upperBound, limit: .max, subject: subject)
        // Records in tiered storage come only after their download.
        if nextOffset == offsets.lowerBound, nextOffset < found.highWatermark {
            throw RequestRefusal(.replicaNotAvailable, "the records are being loaded", subject: subject)
        }
    }
}

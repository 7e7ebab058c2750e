public import RecordFormat

/// What a share consumer says about a record (KIP-932). Raw values are those of the protocol.
public enum AcknowledgeType: Int8, Sendable {
    /// The offset has no record, for instance after compaction.
    case gap = 0
    case accept = 1
    case release = 2
    case reject = 3
    /// Restarts the record's lock (KIP-1222).
    case renew = 4
}

/// The state of a record in a share partition. Raw values are those of `__share_group_state`.
public enum DeliveryState: Int8, Sendable {
    case available = 0
    case acquired = 1
    case acknowledged = 2
    /// Rejected or out of attempts, and its dead letter is not written yet.
    case archiving = 3
    case archived = 4
}

/// The names of the record headers that share groups read and write. All values are text.
public enum QueueHeader {
    /// The earliest time of delivery, in milliseconds since the Unix epoch.
    public static let deliverAt = "dmq-deliver-at"

    /// Parses the value of `deliverAt`. Programs that compute the time in floating point write a fraction.
    public static func deliveryTime(_ value: [UInt8]) -> Int64? {
        let text = String(decoding: value, as: UTF8.self)
        return Int64(text) ?? Double(text).flatMap { Int64(exactly: $0.rounded(.up)) }
    }

    /// The time of delivery that the last header `deliverAt` with a value names; nil without one.
    public static func deliveryTime(in headers: [RecordHeader]) -> Int64? {
        headers.last { $0.value != nil && $0.key.elementsEqual(deliverAt.utf8) }?.value.flatMap(deliveryTime)
    }

    /// The beginning of the headers that say where a dead letter comes from, and why (KIP-1191).
    public static let deadLetterPrefix = "__dlq.errors."
    public static let topic = deadLetterPrefix + "topic"
    public static let partition = deadLetterPrefix + "partition"
    public static let offset = deadLetterPrefix + "offset"
    public static let group = deadLetterPrefix + "group"
    public static let deliveryCount = deadLetterPrefix + "delivery.count"
    public static let message = deadLetterPrefix + "message"
    /// In a dead letter without a copy: the `identity` of the original.
    public static let original = deadLetterPrefix + "dmq.original"

    /// Tells a record from another that gets its offset after a restore, an unclean election or the
    /// re-creation of its topic. It is no hash, because readers of dead letters could guess short values from
    /// one.
    public static func identity(of record: Record, producer: ProducerID) -> String {
        let sizes = "\(record.key?.count ?? -1):\(record.value?.count ?? -1)"
        return "\(record.timestamp.rawValue):\(producer.rawValue):\(sizes)"
    }
}

/// The share group with this suffix stores which dead letters of a group were sent back.
public let redriveGroupSuffix = ".redrive"

/// Whether a share group is a queue, and not the stored progress of a redrive. The name alone decides,
/// because the queue of such a group may be deleted, hidden from the caller, or on another broker.
public func isQueueName(_ group: String) -> Bool { !group.hasSuffix(redriveGroupSuffix) }

/// The records of a share partition by state, which dmq adds to a DescribeShareGroupOffsets response.
public struct QueueFigures: Hashable, Sendable {
    /// Records that wait for a member, including the blocked ones.
    public var waiting: Int64 = 0
    /// Records that members hold.
    public var inFlight: Int64 = 0
    /// Records that wait for their time of delivery, or for the end of a back-off.
    public var delayed: Int64 = 0
    /// Records that were rejected or ran out of attempts, since the group's offset was last set.
    public var dead: Int64 = 0
    /// Dead records whose dead letters are not written yet.
    public var archiving: Int64 = 0
    /// Records that wait for an earlier record with the same key.
    public var blocked: Int64 = 0
    /// The age of the first unfinished record; 0 if there is none.
    public var oldestAgeMilliseconds: Int64 = 0
    /// The key that most blocked records have. Only for callers that may read the topic.
    public var blockingKey: [UInt8]?
    /// Offsets that retention or trimming has deleted before they were finished, since the group's offset was
    /// last set.
    public var expired: Int64 = 0
    /// Offsets behind the first unfinished record that need no delivery. Backups and mirrors do not carry
    /// that.
    public var finishedAhead: Int64 = 0
    /// What holds the queue up or endangers its records. Only for callers that may see the group's settings.
    public var problem: String?
    /// Written dead letters that are neither sent back nor discarded. Nil unless they were asked for, the
    /// group has a dead-letter topic, and its leaders have counted them.
    package var deadLetters: Int64?
    /// For the progress of a redrive: the offsets of the letters that are sent back or discarded.
    package var settledOffsets: [Range<Int64>]?

    public init() {}

    /// A problem for callers that may not see the group's settings. Its details name topics and users.
    package static func summary(ofProblem problem: String) -> String { String(problem.prefix { $0 != ":" }) }

    /// Reads the fields of a partition in a response; nil if it has none, as with other brokers than dmq's.
    public init?(_ fields: [UnknownTaggedField]) {
        let found: [Int64]? = QueueFiguresField.numbers(in: fields)
        guard let numbers = found, numbers.count >= 7 else { return nil }
        (waiting, inFlight, delayed, dead) = (numbers[0], numbers[1], numbers[2], numbers[3])
        (archiving, blocked, oldestAgeMilliseconds) = (numbers[4], numbers[5], numbers[6])
        expired = numbers.dropFirst(7).first ?? 0
        finishedAhead = numbers.dropFirst(8).first ?? 0
        deadLetters = numbers.dropFirst(9).first.flatMap { $0 < 0 ? nil : $0 }
        settledOffsets = SettledOffsetsField.ranges(in: fields)
        problem = QueueProblemField.text(in: fields)
        blockingKey = BlockingKeyField.bytes(in: fields)
    }

    /// The sums over partitions, with the greatest age and the first problem.
    public init(adding all: some Sequence<QueueFigures>) {
        for figures in all {
            waiting &+= figures.waiting
            inFlight &+= figures.inFlight
            delayed &+= figures.delayed
            dead &+= figures.dead
            archiving &+= figures.archiving
            blocked &+= figures.blocked
            expired &+= figures.expired
            finishedAhead &+= figures.finishedAhead
            oldestAgeMilliseconds = max(oldestAgeMilliseconds, figures.oldestAgeMilliseconds)
            problem = problem ?? figures.problem
            if let count = figures.deadLetters { deadLetters = (deadLetters ?? 0) &+ count }
        }
    }

    /// The number of unfinished records (KIP-1226).
    public var lag: Int64 { waiting &+ inFlight &+ delayed &+ archiving }

    /// For a partition in a response.
    public var fields: [UnknownTaggedField] {
        let numbers = [
            waiting, inFlight, delayed, dead, archiving, blocked, oldestAgeMilliseconds, expired,
            finishedAhead, deadLetters ?? -1,
        ]
        var fields = [QueueFiguresField.make(numbers: numbers)]
        if let blockingKey { fields.append(BlockingKeyField.make(bytes: blockingKey)) }
        if let problem { fields.append(QueueProblemField.make(text: problem)) }
        if let settledOffsets { fields.append(SettledOffsetsField.make(ranges: settledOffsets)) }
        return fields
    }
}

internal import TextFormats

/// Numbers that the threads and machines of a run add up.
struct Counts: Sendable {
    enum Name: Int, CaseIterable {
        /// Records that brokers have acknowledged, and that have failed.
        case written, failed
        /// Records of this run that subscriptions have got, each once.
        case read
        /// Records that are in a log twice, and that came after a later one of their producer.
        case repeated, reordered
        /// Records that a group has got again from the same offset, as after a rebalance.
        case redelivered
        /// Records of other writers.
        case foreign
        /// How often a group's member has given up partitions.
        case rebalances
        /// Responses that tell of a quota, and threads whose consumers wait for one or have just done so.
        case throttledRequests, throttledConsumers
        /// The offsets that the logs have given out during the run, and 1 if they may be compacted.
        case logOffsets, logCompacts
        /// The offsets that subscriptions lack, by kind: those with a record of the run, those that could not
        /// be read in time, and those below the log start offset.
        case logUnread, logUnseen, logDeleted
        /// Offsets that a subscription has read, and that the log no longer has, or has with another record.
        case truncated
        /// Fetches of a queue that were repeated after an unexpected error of a broker.
        case failedFetches
        /// Consumers that have ended with an error.
        case failedConsumers
        /// Partitions that members of groups have, and the members that have any.
        case assignedPartitions, activeMembers
        /// Threads and tasks that the current step waits for.
        case busy
        /// Machines that were interrupted, and that cannot go on.
        case interrupted, broken
        /// Machines that have waited long enough.
        case impatient
    }

    private var values = [Int](repeating: 0, count: Name.allCases.count)

    init() {}

    subscript(name: Name) -> Int {
        get { values[name.rawValue] }
        set { values[name.rawValue] = newValue }
    }

    /// The acknowledged records that subscriptions lack.
    /// - Parameter readCount: how often each record is to be read.
    func missingCount(readCount: Int) -> Int { max(0, self[.written] * readCount - self[.read]) }

    static func + (left: Counts, right: Counts) -> Counts {
        var sum = left
        for place in sum.values.indices { sum.values[place] += right.values[place] }
        return sum
    }

    static func - (left: Counts, right: Counts) -> Counts {
        var rest = left
        for place in rest.values.indices { rest.values[place] -= right.values[place] }
        return rest
    }

    init(_ json: OrderedJSON) {
        for name in Name.allCases { self[name] = json["\(name)"]?.count ?? 0 }
    }

    func write(to json: inout JSONText) {
        for name in Name.allCases where self[name] != 0 { json.field("\(name)", self[name]) }
    }
}

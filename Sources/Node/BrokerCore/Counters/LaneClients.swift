internal import Base
internal import KafkaProtocol

/// The place of a connection's counters in the `LaneClients` of its lane.
struct ClientNumber: Equatable, Sendable {
    fileprivate let index: Int

    /// The entry for connections of other nodes. Its counters are never read.
    static let unlisted = ClientNumber(index: 0)
    /// The shared entry for all clients that have none of their own, or no longer have one.
    static let others = ClientNumber(index: 1)
}

/// What the clients of one lane's connections have sent and received. It is a part of
/// `LaneMetrics`, because each use of a further object would be counted twice.
///
/// A connection begins with counters of its own. Once its `ClientName` is known, it shares those of that
/// name, which outlast it. Counting adds to an array, and neither allocates nor hashes.
///
/// A request keeps the number of its connection. If that has closed and its entry is given to another client
/// before the response, the response is counted for that client. It takes hundreds of new names meanwhile.
package struct LaneClients {
    /// All entries at one moment. Copies share their memory until the lane counts again.
    package struct Table: Sendable {
        package fileprivate(set) var entries = [ClientEntry](repeating: ClientEntry(), count: 2)
        /// In the order of the entries.
        package fileprivate(set) var counts = [ClientCounts](repeating: ClientCounts(), count: 2)

        /// The place of the clients without an entry of their own.
        package static var othersIndex: Int { ClientNumber.others.index }
    }

    package private(set) var table = Table()
    private var numbers: [ClientName: ClientNumber] = [:]
    private var free: [ClientNumber] = []
    /// The entries that have lost their last connection, the oldest first. Some have connections again.
    private var idle = Backlog<ClientNumber>()
    private var lastSerial = 0
    private let nameLimit: Int

    /// The most entries with names on a node. A lane has its share, but at least an eighth.
    static let nodeLimit = 16_384

    init(laneCount: Int) {
        nameLimit = Self.nodeLimit / min(laneCount, 8)
    }

    /// Closed connections keep their entries for later listings, in a quarter of the room.
    private var idleLimit: Int { nameLimit / 4 }

    // MARK: Connections

    /// - Returns: counters for a new connection alone.
    mutating func open() -> ClientNumber {
        let number = newEntry()
        table.entries[number.index].connectionCount = 1
        add(1, .openedConnections, number)
        return number
    }

    /// Moves a connection to the entry of its name.
    /// - Parameter name: nil for another node.
    mutating func assign(_ old: ClientNumber, to name: ClientName?) -> ClientNumber {
        let number = name.map { entry(of: $0) } ?? .unlisted
        if number != .unlisted { table.entries[number.index].connectionCount += 1 }
        if old.index > ClientNumber.others.index, table.entries[old.index].name == nil {
            merge(old, into: number)
        } else {
            leave(old)
        }
        return number
    }

    /// - Parameter number: one that `assign` has returned.
    mutating func close(_ number: ClientNumber) {
        add(1, .closedConnections, number)
        leave(number)
    }

    private mutating func entry(of name: ClientName) -> ClientNumber {
        if let known = numbers[name] {
            let isQueued = table.entries[known.index].isQueued
            table.entries[known.index].wasReused = isQueued
            return known
        }
        while numbers.count >= nameLimit {
            guard removeIdleEntry() else { return .others }
        }
        let number = newEntry()
        table.entries[number.index].name = name
        numbers[name] = number
        return number
    }

    private mutating func newEntry() -> ClientNumber {
        let number = free.popLast() ?? ClientNumber(index: table.entries.count)
        if number.index == table.entries.count {
            table.entries.append(ClientEntry())
            table.counts.append(ClientCounts())
        }
        // A late response may have been counted in a free entry.
        table.entries[number.index] = ClientEntry()
        table.counts[number.index] = ClientCounts()
        lastSerial += 1
        table.entries[number.index].serial = lastSerial
        return number
    }

    private mutating func leave(_ number: ClientNumber) {
        let index = number.index
        if number == .unlisted { return }
        invariant(table.entries[index].connectionCount > 0, "a connection leaves an entry twice")
        table.entries[index].connectionCount -= 1
        guard number != .others, table.entries[index].connectionCount == 0, !table.entries[index].isQueued
        else { return }
        table.entries[index].isQueued = true
        idle.append(number)
        while idle.count > idleLimit { _ = removeIdleEntry() }
    }

    /// Shortens the queue, or lets a client that keeps reconnecting pass a flood of other names.
    /// - Returns: false if the queue was empty.
    private mutating func removeIdleEntry() -> Bool {
        guard let number = idle.removeFirst() else { return false }
        let wasReused = exchange(&table.entries[number.index].wasReused, with: false)
        if table.entries[number.index].connectionCount > 0 {
            table.entries[number.index].isQueued = false
        } else if wasReused {
            idle.append(number)
        } else {
            if let name = table.entries[number.index].name { numbers[name] = nil }
            merge(number, into: .others)
        }
        return true
    }

    /// Frees an entry, and keeps its counts in another.
    private mutating func merge(_ number: ClientNumber, into target: ClientNumber) {
        let counts = table.counts[number.index]
        table.counts[target.index].add(counts)
        for (code, count) in exchange(&table.entries[number.index], with: ClientEntry()).errors {
            table.entries[target.index].noteError(code, count: count)
        }
        free.append(number)
    }

    // MARK: Requests

    @inline(__always)
    mutating func add(_ amount: Int, _ counter: ClientCounter, _ number: ClientNumber) {
        table.counts[number.index][counter] &+= amount
    }

    @inline(__always)
    mutating func noteRequest(_ api: APIKey?, byteCount: Int, _ number: ClientNumber) {
        table.counts[number.index].addRequest(api, byteCount: byteCount)
    }

    /// - Parameter frame: the bytes from which the request was decoded.
    @inline(__always)
    mutating func noteProduced(_ request: inout FlatProduceRequest, _ frame: RawSpan, _ number: ClientNumber)
    {
        for index in request.topics.indices
        where !table.entries[number.index].isLastTopic(request.topics[index].name) {
            noteTopic(request.topics[index].name, number)
        }
        table.counts[number.index].addProduce(&request, frame)
    }

    @inline(__always)
    mutating func noteFetched(byteCount: Int, of topic: String, _ number: ClientNumber) {
        add(byteCount, .fetchedBytes, number)
        if !table.entries[number.index].isLastTopic(topic) { noteTopic(topic, number) }
    }

    @inline(never)
    private mutating func noteTopic(_ topic: String, _ number: ClientNumber) {
        table.entries[number.index].noteTopic(topic)
    }

    mutating func noteErrors(_ codes: [ErrorCode], _ number: ClientNumber) {
        for code in codes where code != .none {
            add(1, .errors, number)
            table.entries[number.index].noteError(code)
        }
    }

    /// For a client whose connection is on another node.
    mutating func noteErrors(_ codes: [ErrorCode], of name: ClientName) {
        let number = assign(.unlisted, to: name)
        noteErrors(codes, number)
        leave(number)
    }

    mutating func notePause(_ pause: QuotaPause, _ number: ClientNumber, now: UInt64) {
        table.entries[number.index].notePause(pause, now: now)
    }
}

internal import Base

/// The connections of a lane, and the timer that checks their time-outs.
struct ConnectionTable {
    private(set) var all = ContiguousArray<Connection>()
    /// When the connections are next checked for time-outs; nil if no check is scheduled.
    private(set) var sweepDeadline: UInt64?
    private var sweepTimer: TimerID?
    private var addedCount: UInt64 = 0

    var count: Int { all.count }

    mutating func add(_ connection: Connection) {
        addedCount += 1
        connection.number = UInt64(connection.lane.index) << 48 | addedCount
        connection.tableIndex = all.count
        all.append(connection)
    }

    mutating func remove(_ connection: Connection) {
        let index = connection.tableIndex
        invariant(index >= 0 && all[index] === connection, "a connection that is not in its lane's table")
        let last = all.removeLast()
        if last !== connection {
            all[index] = last
            last.tableIndex = index
        }
        connection.tableIndex = -1
    }

    mutating func noteSweep(_ timer: TimerID?, at deadline: UInt64?) -> TimerID? {
        let before = sweepTimer
        sweepTimer = timer
        sweepDeadline = deadline
        return before
    }
}

extension Lane {
    /// The minimum interval between time-out checks. One timer checks all connections of the lane.
    private static let sweepMilliseconds: Int64 = 50

    func add(_ connection: Connection) {
        connections.add(connection)
        counters.connections.add(1)
        adaptSocketAllowance()
        if connection.peerKind == .client { connection.applySocketAllowance() }
        sweep(by: connection.deadline)
        if isDraining { _ = submit { connection.drain() } }
    }

    func remove(_ connection: Connection) {
        connections.remove(connection)
        counters.connections.add(-1)
        adaptSocketAllowance()
        if connections.count == 0 { drained.take()?() }
    }

    /// Makes sure that all connections are checked for time-outs at `deadline` or soon after. Does nothing if
    /// an earlier check is already scheduled.
    func sweep(by deadline: UInt64) {
        if let known = connections.sweepDeadline, known <= deadline { return }
        if deadline == .max { return }
        let moment = max(deadline, moment(afterMilliseconds: Self.sweepMilliseconds))
        if let known = connections.sweepDeadline, known <= moment { return }
        let timer = schedule(at: moment, ClosureTimer { [unowned self] in sweepNow() })
        if let before = connections.noteSweep(timer, at: moment) { cancel(before) }
    }

    private func sweepNow() {
        _ = connections.noteSweep(nil, at: nil)
        var next = UInt64.max
        // Iterate backwards: closing a connection moves the last one into its slot.
        var index = connections.count - 1
        while index >= 0 {
            if index < connections.count {
                let connection = connections.all[index]
                if connection.deadline <= now { connection.timeOut() }
                if !connection.isClosed { next = min(next, connection.deadline) }
            }
            index -= 1
        }
        sweep(by: next)
    }
}

extension Lane {
    /// Shuts the lane down gracefully: each connection closes when it has no requests in flight, or after
    /// `milliseconds` at the latest. Then the lane stops.
    /// - Parameter then: is called instead of stopping early, when the last connection has closed.
    func drain(milliseconds: Int64, then: (() -> Void)? = nil) {
        isDraining = true
        drained = then ?? { [unowned self] in stop() }
        var index = connections.count - 1
        while index >= 0 {
            if index < connections.count { connections.all[index].drain() }
            index -= 1
        }
        if connections.count == 0 { drained.take()?() }
        schedule(afterMilliseconds: milliseconds) { [unowned self] in
            closeConnections()
            stop()
        }
    }

    /// Closes the connections that `isSelected` picks, with `words` as the reason in the log.
    public func closeConnections(because words: String, where isSelected: (Connection) -> Bool) {
        for connection in connections.all.filter(isSelected) { connection.close(because: words) }
    }

    func closeConnections() {
        while let connection = connections.all.last { connection.close(.shutdown) }
    }
}

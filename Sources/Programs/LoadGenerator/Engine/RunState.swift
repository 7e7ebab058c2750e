import Base

/// The time that all machines of a run agree on: the monotonic clock of the first of them.
struct RunClock: Sendable {
    /// What this machine adds to its own clock, modulo 2^64.
    var offset: UInt64 = 0

    func shared(_ local: UInt64) -> UInt64 { local &+ offset }
    func local(_ shared: UInt64) -> UInt64 { shared &- offset }
}

/// What all threads of a run on this machine share.
final class RunState: Sendable {
    let workload: Workload
    let id: UInt64
    let clock = Locked(RunClock())
    /// Whether the consumers wait, so that a backlog grows.
    let holdsConsumers = Locked(false)

    init(_ workload: Workload, id: UInt64) { (self.workload, self.id) = (workload, id) }

    /// Begins the names of the run's topics, groups and transactions.
    var prefix: String { "\(workload.topicPrefix)-\(String(id >> 24, radix: 36))" }

    func topic(_ number: Int) -> String { workload.namedTopic ?? "\(prefix)-\(number)" }

    func group(ofSubscription number: Int) -> String { workload.namedGroup ?? "\(prefix)-group-\(number)" }
}

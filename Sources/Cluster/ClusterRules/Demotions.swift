public import RecordFormat

/// Why a log directory that is online should not hold leaders. The raw values are sent in heartbeats.
public enum DiskTrouble: Int8, CaseIterable, Sendable {
    /// Writes or syncs complete, but take far too long.
    case slow = 1
    /// A write or sync has not completed.
    case hanging = 2
    /// It refuses records.
    case full = 3
}

/// Why the controller keeps leaderships away from a broker that is not fenced.
public enum Demotion: Hashable, Sendable {
    /// Its heartbeats or its followers' fetches have stopped: it is paused, or cut off.
    case unreachable
    /// Only the replicas in this directory are affected.
    case disk(DirectoryID, DiskTrouble)
}

/// What a broker tells the controller in each heartbeat.
public struct FaultReport: Hashable, Sendable {
    /// The brokers that do not answer it, or answer that they have stepped down.
    public var unreachablePeers: Set<Int32>
    /// Its own log directories that are in trouble.
    public var diskTroubles: [DirectoryID: DiskTrouble]

    public init(unreachablePeers: Set<Int32> = [], diskTroubles: [DirectoryID: DiskTrouble] = [:]) {
        self.unreachablePeers = unreachablePeers
        self.diskTroubles = diskTroubles
    }

    public var isEmpty: Bool { unreachablePeers.isEmpty && diskTroubles.isEmpty }
}

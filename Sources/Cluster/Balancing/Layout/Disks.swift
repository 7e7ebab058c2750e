/// The log directories of all brokers, with the space that moves will take and free.
struct Disks {
    struct Disk {
        let capacity: Double
        /// As reported: moves in flight and planned moves are not included.
        let reportedShare: Double
        let acceptsReplicas: Bool
        let mayLead: Bool
        /// Includes the replicas that are to come.
        var used: Double
        /// Of replicas that are to go. Their space is not given to others: those might arrive first.
        var leaving = 0.0

        /// When all moves are complete.
        var remaining: Double { used - leaving }
        var share: Double { remaining / capacity }
    }

    /// A disk that is fuller than this gives replicas away.
    static let fillingShare = 0.80
    /// It does so until it is this full, and no other disk is filled beyond this. The gap keeps growth from
    /// causing a move at every turn.
    static let comfortableShare = 0.75
    /// The limit for replicas of lost and drained brokers, which have to go somewhere.
    static let lastShare = 0.95
    /// Where all disks are fuller than comfortable, one may be filled this far beyond the emptiest.
    private static let crowdedShare = 0.03

    private(set) var all: [Disk] = []
    /// By broker.
    private var ranges: [Range<Int>] = []

    /// Adds the directories of the next broker.
    mutating func append(_ directories: [DirectoryState]) {
        let start = all.count
        for directory in directories {
            // A directory of unknown size is never too full.
            let isKnown = directory.totalByteCount > 0
            let capacity = isKnown ? Double(directory.totalByteCount) : .infinity
            let used = isKnown ? capacity - min(max(Double(directory.freeByteCount), 0), capacity) : 0
            all.append(
                Disk(
                    capacity: capacity, reportedShare: used / capacity,
                    acceptsReplicas: directory.acceptsReplicas, mayLead: directory.mayLead, used: used))
        }
        ranges.append(start..<all.count)
    }

    func of(_ broker: Int) -> Range<Int> { ranges[broker] }

    /// The index in `all` of a broker's directory; nil if the broker has reported no such directory.
    func disk(_ directory: Int16, of broker: Int) -> Int? {
        directory >= 0 && directory < ranges[broker].count ? ranges[broker].lowerBound + Int(directory) : nil
    }

    mutating func add(_ byteCount: Double, to disk: Int?) {
        if let disk { all[disk].used += byteCount }
    }

    mutating func remove(_ byteCount: Double, from disk: Int?) {
        if let disk { all[disk].leaving += byteCount }
    }

    /// The broker's disk that would be the least full with this many more bytes.
    func roomiest(of broker: Int, for byteCount: Double) -> Int? {
        var best: Int?
        for disk in ranges[broker] where all[disk].acceptsReplicas {
            if best.map({ share(of: disk, with: byteCount) < share(of: $0, with: byteCount) }) ?? true {
                best = disk
            }
        }
        return best
    }

    /// True also for a broker that has not reported its directories.
    func hasRoom(on broker: Int, for byteCount: Double, upTo limit: Double) -> Bool {
        ranges[broker].isEmpty
            || ranges[broker].contains { all[$0].acceptsReplicas && share(of: $0, with: byteCount) <= limit }
    }

    /// How far copies that are not urgent may fill a disk of these brokers.
    func usualLimit(_ brokers: [Int]) -> Double {
        let emptiest = brokers.compactMap { roomiest(of: $0, for: 0) }.map { all[$0].share }.min() ?? 0
        // A copy that makes a disk count as filling up would be undone.
        let most = emptiest < Self.fillingShare ? Self.fillingShare : Self.lastShare
        return min(max(emptiest + Self.crowdedShare, Self.comfortableShare), most)
    }

    private func share(of disk: Int, with byteCount: Double) -> Double {
        (all[disk].used + byteCount) / all[disk].capacity
    }
}

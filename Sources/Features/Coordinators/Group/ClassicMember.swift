internal import KafkaProtocol

/// A protocol (client-side assignor) that a classic member supports, with the member's metadata for it, such
/// as its subscription.
struct ClassicProtocol: Hashable {
    let name: String
    let metadata: [UInt8]
}

/// A member of a classic group.
struct ClassicMember {
    var id: String
    /// The `group.instance.id` of a static member (KIP-345); nil for a dynamic member.
    let instanceID: String?
    let clientID: String
    let clientHost: String
    /// The time that the member may take to rejoin during a rebalance, in milliseconds.
    var rebalanceTimeout: Int64
    /// The time without a heartbeat after which the member is removed, in milliseconds.
    var sessionTimeout: Int64
    /// The protocols that the member supports, in order of preference.
    var protocols: [ClassicProtocol]
    var assignment: [UInt8] = []

    // The following state is kept only in memory, not in records.

    /// Whether the member still waits for its first JoinGroup response, and so sends no heartbeats yet.
    var isNew = false
    /// The member's JoinGroup request, while it waits for the other members to join.
    var joining: ReplyToken?
    /// The member's SyncGroup request, while it waits for the leader's assignment.
    var syncing: ReplyToken?
    /// When the member's session expires unless a heartbeat arrives, in monotonic milliseconds.
    var deadline: Int64 = 0
    /// The time at which the member's current session timer fires. Timers are never cancelled, so a timer
    /// that was scheduled for any other time is outdated and is ignored.
    var timer: Int64?

    func metadata(_ name: String?) -> [UInt8] { protocols.first { $0.name == name }?.metadata ?? [] }

    /// The member's most preferred protocol among `candidates`.
    func vote(_ candidates: NameSet) -> String? { protocols.first { candidates.contains($0.name) }?.name }
}

/// The members of a classic group, accessible by ID and by index. Removal moves the last member into the gap,
/// so that it takes constant time.
struct ClassicMembers {
    private(set) var all: [ClassicMember] = []
    private var places: NameDictionary<Int> = [:]

    var count: Int { all.count }
    var isEmpty: Bool { all.isEmpty }

    func place(of id: String) -> Int? { places[id] }

    func contains(_ id: String) -> Bool { places[id] != nil }

    subscript(id: String) -> ClassicMember? { places[id].map { all[$0] } }

    subscript(place: Int) -> ClassicMember {
        get { all[place] }
        _modify { yield &all[place] }
    }

    mutating func add(_ member: ClassicMember) {
        places[member.id] = all.count
        all.append(member)
    }

    @discardableResult
    mutating func remove(_ id: String) -> ClassicMember? {
        guard let place = places.removeValue(forKey: id) else { return nil }
        let member = all[place]
        let last = all.removeLast()
        if place < all.count {
            all[place] = last
            places[last.id] = place
        }
        return member
    }

    /// Changes the ID of the member at index `place`.
    mutating func rename(_ place: Int, _ id: String) {
        places[all[place].id] = nil
        all[place].id = id
        places[id] = place
    }
}

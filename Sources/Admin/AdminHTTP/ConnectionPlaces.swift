/// Decides which HTTP connections are served.
///
/// A connection beyond `dmq.http.max.connections` may be a probe or a scrape, which only its request tells.
/// So it gets a place in a reserve, for one request. When the reserve is full, its oldest connection is
/// closed: clients that never finish their requests cannot keep a probe out.
struct ConnectionPlaces<ID: Hashable> {
    /// A request is read within milliseconds, and far fewer connections arrive meanwhile.
    static var reserveCount: Int { 256 }

    enum Admission: Equatable {
        case admitted
        /// In the reserve, at the cost of another connection that has to be closed.
        case replacing(ID)
        /// Too many closed connections are not gone yet.
        case refused
    }

    private let limit: Int
    private var regular: Set<ID> = []
    /// Oldest first.
    private var reserve: [ID] = []
    private var closing: Set<ID> = []

    init(limit: Int) { self.limit = limit }

    /// - Parameter mayClose: false for a connection whose request is being worked on.
    mutating func admit(_ id: ID, mayClose: (ID) -> Bool) -> Admission {
        if regular.count < limit {
            regular.insert(id)
            return .admitted
        }
        if reserve.count < Self.reserveCount {
            reserve.append(id)
            return .admitted
        }
        guard closing.count < Self.reserveCount, let index = reserve.firstIndex(where: mayClose) else {
            return .refused
        }
        let oldest = reserve.remove(at: index)
        closing.insert(oldest)
        reserve.append(id)
        return .replacing(oldest)
    }

    /// Whether a connection may send any request. One of the reserve takes a place that has become free.
    mutating func claimRegularPlace(_ id: ID) -> Bool {
        if regular.count < limit, let index = reserve.firstIndex(of: id) {
            regular.insert(reserve.remove(at: index))
        }
        return regular.contains(id)
    }

    mutating func remove(_ id: ID) {
        if regular.remove(id) == nil, closing.remove(id) == nil { reserve.removeAll { $0 == id } }
    }
}

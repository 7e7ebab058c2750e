import Base

/// Between which machines nothing gets through, by direction.
struct CutLinks: CustomStringConvertible {
    private var pairs: Set<[Int32]> = []
    /// A firewall drops the connections that the first machine opens to the second, but not the reverse.
    private var blocked: Set<[Int32]> = []

    func blocks(_ from: Int32, _ to: Int32) -> Bool { blocked.contains([from, to]) }

    mutating func block(from: Int32, to: Int32) { blocked.insert([from, to]) }

    func contains(_ from: Int32, _ to: Int32) -> Bool { pairs.contains([from, to]) }

    mutating func cut(from: Int32, to: Int32) { pairs.insert([from, to]) }

    mutating func cutBothWays(_ one: Int32, _ other: Int32) {
        cut(from: one, to: other)
        cut(from: other, to: one)
    }

    /// Cuts a machine off from most of the others, in one direction or both.
    mutating func cut(_ id: Int32, from others: [Int32], _ random: inout SeededGenerator) {
        let direction = random.next() % 3
        for other in others where random.chance(2, in: 3) {
            if direction != 1 { cut(from: id, to: other) }
            if direction != 2 { cut(from: other, to: id) }
        }
    }

    mutating func heal() { self = CutLinks() }

    var description: String {
        let lists = [pairs, blocked].map { $0.sorted { $0.lexicographicallyPrecedes($1) } }
        return "\(lists[0]), blocked \(lists[1])"
    }
}

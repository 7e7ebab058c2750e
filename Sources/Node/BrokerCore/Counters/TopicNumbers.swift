internal import Base
internal import RecordFormat

/// Numbers by which the lanes of a node count the traffic of topics in arrays. A lane asks for a topic's
/// number when it opens a partition, never for a request.
///
/// A topic keeps its number until all lanes that asked for it have said that the topic is deleted. Topics
/// above the limit share the number 0.
package final class TopicNumbers: Sendable {
    /// Topics with numbers, and metrics, of their own: each takes some lines on every page of metrics.
    static let limit = 1_000
    /// The number of all other topics, and how metrics call them: no topic can have this name.
    static let others = 0
    package static let nameOfOthers = "(other)"

    private struct Entry {
        let number: Int
        var laneCount: Int
    }

    private struct Table {
        var entries: [TopicID: Entry] = [:]
        /// By number; nil where it is free.
        var names: [String?] = [nameOfOthers]
        var free: [Int] = []
    }

    private let table = Locked(Table())

    /// The number of a topic, for a lane that does not have it yet.
    func acquireNumber(_ id: TopicID, _ name: String) -> Int {
        table.withLock { table in
            if let known = table.entries[id] {
                table.entries[id]?.laneCount += 1
                return known.number
            }
            var number = Self.others
            if let free = table.free.popLast() {
                number = free
            } else if table.names.count <= Self.limit {
                number = table.names.count
                table.names.append(nil)
            }
            if number != Self.others { table.names[number] = name }
            table.entries[id] = Entry(number: number, laneCount: 1)
            return number
        }
    }

    /// The topic is deleted, and the lane, which has taken its number, has forgotten what it counted.
    func giveBack(_ id: TopicID) {
        table.withLock { table in
            guard var entry = table.entries[id] else { return }
            entry.laneCount -= 1
            table.entries[id] = entry.laneCount > 0 ? entry : nil
            if entry.laneCount > 0 || entry.number == Self.others { return }
            table.names[entry.number] = nil
            table.free.append(entry.number)
        }
    }

    /// The names of the topics by their numbers; nil for a free number.
    package var names: [String?] { table.withLock { $0.names } }
}

/// The lines that were removed from a text and added to it, by Myers's algorithm. The standard library's
/// `difference` has no limit, and takes quadratic time and memory for unrelated texts.
struct LineDifference {
    private enum Mark: String { case kept = " ", removed = "-", added = "+" }
    private typealias Line = (mark: Mark, text: String)

    /// This is enough for about 2,000 changed lines.
    private static let maximumStepCount = 2_000_000
    private static let contextCount = 3

    private var lines: [Line]
    /// False if the search was cut off. All lines from the first change to the last then count as replaced.
    let isMinimal: Bool

    init(from old: [String], to new: [String]) {
        let head = zip(old, new).prefix { $0.0 == $0.1 }.count
        let tail = zip(old[head...].reversed(), new[head...].reversed()).prefix { $0.0 == $0.1 }.count
        let (before, after) = (Array(old[head...].dropLast(tail)), Array(new[head...].dropLast(tail)))
        let rounds = Self.search(before, after)
        isMinimal = rounds != nil
        lines = old.prefix(head).map { (.kept, $0) }
        if let rounds {
            lines += Self.trace(rounds, before, after)
        } else {
            for text in before { lines.append((.removed, text)) }
            for text in after { lines.append((.added, text)) }
        }
        for text in old.suffix(tail) { lines.append((.kept, text)) }
    }

    /// The changed lines with some around them, and `...` for each gap. Empty if the texts are the same.
    var shown: [String] {
        var result: [String] = []
        var next = 0
        for index in lines.indices where lines[index].mark != .kept {
            let start = max(next, index - Self.contextCount)
            if start > next { result.append("...") }
            next = min(lines.count, index + Self.contextCount + 1)
            for line in lines[start..<next] { result.append(line.mark.rawValue + line.text) }
        }
        if next > 0, next < lines.count { result.append("...") }
        return result
    }

    /// Element `[changes][removals]` is the number of old lines that a path with so many of them can pass.
    /// The last element of the last round reaches the end of both texts. Nil beyond the limit.
    private static func search(_ old: [String], _ new: [String]) -> [[Int]]? {
        var rounds: [[Int]] = []
        var stepCount = 0
        while true {
            var round: [Int] = []
            for removals in 0...rounds.count {
                let start = rounds.last.map { lastChange(after: $0, removals).position } ?? 0
                let shift = rounds.count - 2 * removals
                var end = start
                while end < old.count, end + shift < new.count, old[end] == new[end + shift] { end += 1 }
                round.append(end)
                if end == old.count, end + shift == new.count { return rounds + [round] }
                stepCount += 1 + end - start
                if stepCount > maximumStepCount { return nil }
            }
            rounds.append(round)
        }
    }

    /// The change that gets furthest with so many removals, and the position in the old lines behind it.
    private static func lastChange(after round: [Int], _ removals: Int) -> (mark: Mark, position: Int) {
        let adds = removals == 0 || (removals < round.count && round[removals - 1] < round[removals])
        return adds ? (.added, round[removals]) : (.removed, round[removals - 1] + 1)
    }

    /// Follows the path back to the first lines, which differ.
    private static func trace(_ rounds: [[Int]], _ old: [String], _ new: [String]) -> [Line] {
        var lines: [Line] = []
        var removals = rounds[rounds.count - 1].count - 1
        for changes in (1..<rounds.count).reversed() {
            let (mark, start) = lastChange(after: rounds[changes - 1], removals)
            for text in old[start..<rounds[changes][removals]].reversed() { lines.append((.kept, text)) }
            let shift = changes - 2 * removals
            lines.append((mark, mark == .added ? new[start + shift - 1] : old[start - 1]))
            if mark == .removed { removals -= 1 }
        }
        return lines.reversed()
    }
}

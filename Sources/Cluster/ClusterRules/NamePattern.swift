/// A pattern of names, in which `*` stands for any bytes and `?` for one.
public struct NamePattern: Sendable {
    private let pattern: [UInt8]

    public init(_ text: String) { pattern = Array(text.utf8) }

    /// Compares from left to right, and returns to the last `*` after a difference.
    public func matches(_ text: String) -> Bool {
        let name = Array(text.utf8)
        var (place, position) = (0, 0)
        var star: (position: Int, place: Int)?
        while place < name.count {
            if position < pattern.count, pattern[position] == UInt8(ascii: "*") {
                star = (position, place)
                position += 1
            } else if position < pattern.count,
                pattern[position] == UInt8(ascii: "?") || pattern[position] == name[place]
            {
                place += 1
                position += 1
            } else if let last = star {
                star = (last.position, last.place + 1)
                place = last.place + 1
                position = last.position + 1
            } else {
                return false
            }
        }
        return pattern[position...].allSatisfy { $0 == UInt8(ascii: "*") }
    }
}

/// The values of a workload.
enum Payload: Sendable {
    /// Random text of 64 different characters, which codecs shrink by a quarter.
    case letters(byteCount: Int)
    /// Random bytes followed by zeros.
    /// - Parameter poolCount: how many different values there are; nil if none repeats.
    case padded(byteCount: Int, randomShare: Double, poolCount: Int?)
    /// The values of a file, in turn.
    case listed([[UInt8]], file: String)

    static let maximumByteCount = 64 << 20
    /// Each thread has a copy of the values that repeat.
    static let maximumPoolByteCount = 1 << 30

    var meanByteCount: Double {
        switch self {
        case .letters(let byteCount), .padded(let byteCount, _, _): Double(byteCount)
        case .listed(let values, _): Double(values.reduce(0) { $0 + $1.count }) / Double(values.count)
        }
    }

    var leastByteCount: Int {
        if case .listed(let values, _) = self { values.map(\.count).min() ?? 0 } else { Int(meanByteCount) }
    }

    var largestByteCount: Int {
        if case .listed(let values, _) = self { values.map(\.count).max() ?? 0 } else { Int(meanByteCount) }
    }

    var description: String {
        switch self {
        case .letters: "random letters"
        case .padded(_, let share, let count):
            "\(Int((share * 100).rounded())) % random bytes" + (count.map { " in \($0) values" } ?? "")
        case .listed(let values, let file): (values.count == 1 ? "" : "\(values.count) values of ") + file
        }
    }
}

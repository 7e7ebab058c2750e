/// Arithmetic for the 32-bit counters of Kafka's protocol that wrap: correlation IDs, the epochs of sessions,
/// and the generations and epochs of groups.
///
/// A counter runs from 1 to `Int32.max`, and then begins at 1 again. It skips zero and the negative numbers,
/// because the protocol gives them other meanings, such as "join" or "close".
public enum SerialNumber {
    /// The first value of a counter that may begin anywhere. It wraps in its first moments instead of after
    /// weeks, so every test crosses the wrap.
    public static var nearWrap: Int32 { .max - 3 }

    /// The next value of a counter; 1 follows both 0 and the maximum.
    public static func next(after number: Int32) -> Int32 { number == .max ? 1 : number + 1 }

    /// Whether a counter had `first` before `second`, which holds if it takes less than half a cycle from one
    /// to the other (RFC 1982). Zero and negative numbers precede all values of the counter.
    public static func precedes(_ first: Int32, _ second: Int32) -> Bool {
        guard first > 0, second > 0, abs(first - second) > Int32.max / 2 else { return first < second }
        return second < first
    }

    /// The one of two values that a counter had first.
    public static func earlier(_ first: Int32, _ second: Int32) -> Int32 {
        precedes(first, second) ? first : second
    }

    /// The one of two values that a counter had last.
    public static func later(_ first: Int32, _ second: Int32) -> Int32 {
        precedes(first, second) ? second : first
    }
}

/// What something does when it is asked one thing after the other.
protocol SequentialObject: Hashable {
    associatedtype Operation

    /// What it is after an operation that ended as recorded; nil when the operation cannot have ended so
    /// here.
    func after(_ operation: Operation) -> Self?
}

/// Something that was asked, and when.
struct RecordedOperation<Operation> {
    var operation: Operation
    let begin: Int64
    /// The time of the response. Nil if there was none: the operation may take effect at any time, or never.
    var end: Int64?
}

/// Looks for an order in which operations that ran side by side could have run one after the other, each at a
/// moment between its begin and its end (Wing and Gong 1993). What was tried before, in whatever order, is
/// not tried again (Lowe 2017).
struct LinearizabilityCheck<Object: SequentialObject> {
    private let history: [RecordedOperation<Object.Operation>]
    private var tried: Set<Attempt> = []

    private struct Attempt: Hashable {
        /// A bit for each operation.
        var done: [UInt64]
        var object: Object

        func contains(_ number: Int) -> Bool { done[number / 64] >> UInt64(number % 64) & 1 == 1 }
        mutating func insert(_ number: Int) { done[number / 64] |= 1 << UInt64(number % 64) }
    }

    /// Whether there is such an order.
    static func holds(_ history: [RecordedOperation<Object.Operation>], from object: Object) -> Bool {
        // Operations with an unknown outcome sort last: few of them are needed to explain the others.
        let sorted = history.sorted { ($0.end ?? .max, $0.begin) < ($1.end ?? .max, $1.begin) }
        var check = LinearizabilityCheck(history: sorted)
        let words = [UInt64](repeating: 0, count: history.count / 64 + 1)
        return check.search(Attempt(done: words, object: object))
    }

    private init(history: [RecordedOperation<Object.Operation>]) { self.history = history }

    private mutating func search(_ attempt: Attempt) -> Bool {
        // The first that is not done is the one that ended first: whatever began later has to wait for it.
        guard let first = history.indices.first(where: { !attempt.contains($0) }),
            let limit = history[first].end
        else { return true }
        if !tried.insert(attempt).inserted { return false }
        for number in first..<history.count where !attempt.contains(number) && history[number].begin <= limit
        {
            guard let object = attempt.object.after(history[number].operation) else { continue }
            var next = attempt
            next.insert(number)
            next.object = object
            if search(next) { return true }
        }
        return false
    }
}

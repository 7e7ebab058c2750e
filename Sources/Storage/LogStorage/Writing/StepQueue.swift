internal import Base
internal import RecordFormat

/// What a log has yet to do to its files, in order: steps and groups of appends, and then the open group,
/// which takes the next append. Most of the time there is only that group, and nothing is allocated.
struct StepQueue {
    enum Entry {
        case appends(AppendGroup)
        case step(any LogStep)
    }

    private var entries = Backlog<Entry>()
    var open = AppendGroup()
    /// The bytes of the groups in `entries`.
    private var closedByteCount = 0
    private(set) var rollCount = 0
    private(set) var truncationCount = 0
    private(set) var owedCount = 0

    var hasEntries: Bool { !entries.isEmpty }
    var isEmpty: Bool { entries.isEmpty && open.isEmpty }
    var byteCount: Int { closedByteCount + open.byteCount }

    /// Whether the first entry uses the open files of the active segment; nil if there is none.
    var firstNeedsOpenSegment: Bool? {
        guard hasEntries else { return nil }
        guard case .step(let step) = entries.first else { return true }
        return step.kind == .allocate || step.kind == .write || step.kind == .roll
    }

    /// Queues a step after all appends so far. An allocation goes before the open group, which it is for.
    mutating func append(_ step: any LogStep) {
        if step.kind != .allocate, !open.isEmpty {
            closedByteCount += open.byteCount
            entries.append(.appends(exchange(&open, with: AppendGroup())))
        }
        count(step.kind, 1)
        entries.append(.step(step))
    }

    mutating func removeFirst() -> Entry? {
        let entry = entries.removeFirst()
        switch entry {
        case .appends(let group): closedByteCount -= group.byteCount
        case .step(let step): count(step.kind, -1)
        case nil: break
        }
        return entry
    }

    /// Drops all appends, and all steps that are not owed.
    /// - Parameter failed: goes back to the front if it is owed.
    /// - Returns: the steps that were dropped.
    mutating func dropUnowed(after failed: (any LogStep)?) -> [any LogStep] {
        var steps: [any LogStep] = []
        if let failed, failed.kind.isOwed { steps.append(failed) }
        while let entry = removeFirst() { if case .step(let step) = entry { steps.append(step) } }
        open.removeAll()
        for step in steps where step.kind.isOwed { append(step) }
        invariant(byteCount == 0 && rollCount == 0, "a failure has left appends or rolls in a queue")
        return steps.filter { !$0.kind.isOwed }
    }

    private mutating func count(_ kind: StepKind, _ change: Int) {
        if kind == .roll { rollCount += change }
        if kind == .truncate { truncationCount += change }
        if kind.isOwed { owedCount += change }
        invariant(rollCount >= 0 && truncationCount >= 0 && owedCount >= 0, "a \(kind) is dequeued twice")
    }
}
